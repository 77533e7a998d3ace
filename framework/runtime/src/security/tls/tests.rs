//! Files of certificates, as an operator may leave them.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use peer_ring_testkit::{PATIENCE, until};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tempfile::TempDir;

use crate::security::{CertificateFiles, FrontTls, PeerTls};

type Authority = CertifiedIssuer<'static, KeyPair>;

fn begin_of(year: i32) -> u64 {
    rcgen::date_time_ymd(year, 1, 1).unix_timestamp() as u64
}

/// An authority that expires as `year` begins.
fn authority(year: i32, parent: Option<&Authority>) -> Authority {
    let (mut params, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
    params.distinguished_name.push(DnType::CommonName, format!("until {year}"));
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.not_after = rcgen::date_time_ymd(year, 1, 1);
    match parent {
        Some(parent) => CertifiedIssuer::signed_by(params, key, parent).unwrap(),
        None => CertifiedIssuer::self_signed(params, key).unwrap(),
    }
}

struct Files {
    folder: TempDir,
    key: KeyPair,
}

impl Files {
    fn new() -> Self {
        let files =
            Self { folder: tempfile::tempdir().unwrap(), key: KeyPair::generate().unwrap() };
        files.write("key", &files.key.serialize_pem());
        files
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
    }

    /// A node's certificate that expires as `year` begins.
    fn issue(&self, year: i32, by: &Authority) -> String {
        let mut params = CertificateParams::new([PeerTls::name_of("test")]).unwrap();
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        params.signed_by(&self.key, by).unwrap().pem()
    }

    fn own(&self) -> CertificateFiles {
        CertificateFiles { certificate: self.path("chain"), key: self.path("key") }
    }

    fn watch(&self) -> (PeerTls, FrontTls) {
        let peers = PeerTls::watch(&self.own(), &self.path("authorities"), "test");
        (peers.unwrap(), FrontTls::watch(&self.own()).unwrap())
    }
}

#[test]
fn a_chain_expires_with_its_first_certificate_or_its_own_authority() {
    for years @ [root, middle, own] in [[2200, 2300, 2400], [2400, 2200, 2300], [2300, 2400, 2200]]
    {
        let (files, root) = (Files::new(), authority(root, None));
        let middle = authority(middle, Some(&root));
        files.write("chain", &(files.issue(own, &middle) + &middle.pem()));
        files.write("authorities", &(authority(2100, None).pem() + &root.pem()));
        let (peers, front) = files.watch();
        assert_eq!((peers.flaw(), peers.expires_s()), (None, begin_of(2200)), "{years:?}");
        assert_eq!(front.expires_s(), begin_of(years[1].min(own)), "{years:?}");
    }
}

#[test]
fn an_expired_certificate_replaces_no_valid_one() {
    let (files, root) = (Files::new(), authority(2400, None));
    files.write("chain", &files.issue(2200, &root));
    files.write("authorities", &root.pem());
    let (peers, front) = files.watch();
    files.write("chain", &files.issue(2000, &root));
    until("both have seen it", PATIENCE, || peers.is_stale() && front.is_stale());
    assert_eq!([peers.expires_s(), front.expires_s()], [begin_of(2200); 2]);
    assert_eq!(files.watch().1.expires_s(), begin_of(2000), "a node starts with what it has");
    files.write("chain", &files.issue(2300, &root));
    until("both have the next", PATIENCE, || {
        [peers.expires_s(), front.expires_s()] == [begin_of(2300); 2]
    });
}

#[test]
fn nor_does_a_stranger_s_or_one_that_is_not_valid_yet_until_it_is() {
    let (files, root) = (Files::new(), authority(2400, None));
    files.write("chain", &files.issue(2200, &root));
    files.write("authorities", &root.pem());
    let (peers, front) = files.watch();
    files.write("chain", &files.issue(2250, &authority(2350, None)));
    until("both have seen it", PATIENCE, || {
        peers.is_stale() && front.expires_s() == begin_of(2250)
    });
    assert_eq!((peers.flaw(), peers.expires_s()), (None, begin_of(2200)));

    let mut params = CertificateParams::new([PeerTls::name_of("test")]).unwrap();
    let begin = SystemTime::now() + Duration::from_secs(4);
    (params.not_before, params.not_after) = (begin.into(), rcgen::date_time_ymd(2300, 1, 1));
    files.write("chain", &params.signed_by(&files.key, &root).unwrap().pem());
    for expires_s in [&|| front.expires_s(), &|| peers.expires_s()] as [&dyn Fn() -> u64; 2] {
        until("it is taken", PATIENCE, || expires_s() == begin_of(2300));
        assert!(SystemTime::now() + Duration::from_secs(1) >= begin);
    }
}

#[test]
fn an_authority_is_withdrawn_even_if_it_has_signed_the_node_s_own_certificate() {
    let (files, root) = (Files::new(), authority(2400, None));
    files.write("chain", &files.issue(2200, &root));
    files.write("authorities", &root.pem());
    let (peers, _) = files.watch();
    files.write("authorities", &authority(2350, None).pem());
    until("it is no longer trusted", PATIENCE, || peers.flaw().is_some());
    assert!(!peers.is_stale());
}

#[test]
fn a_certificate_that_the_chain_does_not_need_does_not_count() {
    let (files, root) = (Files::new(), authority(2400, None));
    files.write("chain", &(files.issue(2200, &root) + &authority(2000, None).pem()));
    files.write("authorities", &root.pem());
    let (peers, front) = files.watch();
    assert_eq!([peers.expires_s(), front.expires_s()], [begin_of(2200); 2]);
}

#[test]
fn a_byte_order_mark_hides_no_block() {
    let (files, root) = (Files::new(), authority(2400, None));
    let middle = authority(2300, Some(&root));
    let marked =
        |blocks: &[String]| String::from_iter(blocks.iter().map(|it| format!("\u{feff}{it}")));
    files.write("key", &marked(&[files.key.serialize_pem()]));
    files.write("chain", &marked(&[files.issue(2200, &middle), middle.pem()]));
    files.write("authorities", &marked(&[authority(2100, None).pem(), root.pem()]));
    assert_eq!(files.watch().0.flaw(), None);
}

#[test]
fn the_kinds_of_keys_are_named_if_one_is_of_another() {
    let files = Files::new();
    files.write("chain", &files.issue(2200, &authority(2400, None)));
    files.write("key", "-----BEGIN PRIVATE KEY-----\nMAMCAQA=\n-----END PRIVATE KEY-----\n");
    let said = FrontTls::watch(&files.own()).unwrap_err().to_string();
    assert!(said.contains("P-256 or P-384"), "{said}");
}
