//! `peer-ring certs`: a small certificate authority, for those who have none.

use std::fs;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, anyhow};
use clap::Args;
use peer_ring::security::{CertificateFiles, PeerTls};
use peer_ring_core::id::check_name;
use peer_ring_fronts::time;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PublicKeyData,
};
use tempfile::NamedTempFile;

use crate::config::NodeConfig;
use crate::exit::{CommandFailure, Exit, say};

const AUTHORITY: &str = "authority";
const AUTHORITY_LIFE: Duration = Duration::from_secs(10 * 365 * 24 * 3_600);
/// Certificates are valid from this long ago, for the sake of slow clocks.
const BACKDATED: Duration = Duration::from_secs(3_600);
/// Begins the first line of a certificate's file, which readers of PEM skip. A renewal reads it.
const ISSUED_FOR: &str = "Cluster and hosts: ";
const LOCAL_HOSTS: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// Issues a certificate for nodes, from an authority that it creates if need be.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Writes NAME.pem and NAME.key. A later run renews them, for the same cluster and hosts unless others are
given. The first run also writes authority.pem, which nodes and clients need, and authority.key, which
only this command needs: keep it away from the nodes. All nodes may share one certificate.

Examples:
  peer-ring certs tls --host kv.example.org
  peer-ring certs tls --cluster shop --name n1 --host n1.example.org --host 10.0.0.1")]
pub struct CertsArgs {
    /// The directory of the authority and its certificates.
    directory: PathBuf,
    /// The cluster's name, as in the nodes' configuration. Defaults to peer-ring.
    #[arg(long, value_name = "NAME", value_parser = name)]
    cluster: Option<String>,
    /// The name of the files.
    #[arg(long, default_value = "node", value_parser = name)]
    name: String,
    /// A DNS name or IP address at which clients reach the node, besides localhost. Peers need none.
    #[arg(long, value_delimiter = ',', value_parser = host)]
    host: Vec<String>,
    /// How long the certificate is valid.
    #[arg(long, value_name = "TIME", default_value = "365d", value_parser = life)]
    valid_for: Duration,
}

/// Issues the certificate.
///
/// # Errors
/// The files cannot be written, or the directory holds an authority that this command did not make.
pub fn certs(options: &CertsArgs) -> Result<Exit, CommandFailure> {
    let CertsArgs { directory, cluster, name, host, valid_for } = options;
    if name == AUTHORITY {
        return Err(CommandFailure {
            exit: Exit::Usage,
            cause: anyhow!("--name: {name} is taken"),
        });
    }
    fs::create_dir_all(directory).with_context(|| directory.display().to_string())?;
    let authority = files(directory, AUTHORITY);
    let issuer = issuer(&authority)?;
    let own = files(directory, name);
    let earlier = fs::read_to_string(&own.certificate).unwrap_or_default();
    let earlier =
        earlier.lines().find_map(|line| line.strip_prefix(ISSUED_FOR)).unwrap_or_default();
    let mut earlier = earlier.split_whitespace().map(str::to_owned);
    let cluster =
        cluster.clone().or(earlier.next()).unwrap_or_else(|| NodeConfig::default().cluster);
    let hosts = if host.is_empty() { earlier.collect() } else { host.clone() };
    let names =
        [&[PeerTls::name_of(&cluster)][..], &hosts, &LOCAL_HOSTS.map(str::to_owned)].concat();
    let mut wanted = params(&names, name, *valid_for)?;
    wanted.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    wanted.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    wanted.use_authority_key_identifier_extension = true;
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let pem = wanted.signed_by(&key, &issuer)?.pem();
    let pem = format!("{ISSUED_FOR}{cluster} {}\n{pem}", hosts.join(" "));

    // Running nodes may be using the files, so try the new ones elsewhere first.
    let drafts = tempfile::tempdir_in(directory)?;
    let draft = files(drafts.path(), name);
    write(&draft, &pem, &key)?;
    if let Some(flaw) = PeerTls::watch(&draft, &authority.certificate, &cluster)?.flaw() {
        let cause = anyhow!(
            "nothing was written, since peers would refuse the node: {flaw}; authority.pem must \
             hold the authority that this command made with authority.key"
        );
        return Err(CommandFailure { exit: Exit::Data, cause });
    }
    write(&own, &pem, &key)?;
    say(format_args!("{} is for {}", own.certificate.display(), names.join(", ")));
    Ok(Exit::Ok)
}

/// The directory's authority, which is created if neither of its files exists.
fn issuer(files: &CertificateFiles) -> anyhow::Result<Issuer<'static, KeyPair>> {
    let is_new = !files.certificate.exists() && !files.key.exists();
    let read = || anyhow::Ok(KeyPair::from_pem(&fs::read_to_string(&files.key)?)?);
    let key = match is_new {
        true => KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?,
        false => read()
            .with_context(|| format!("cannot read the authority's key, {}", files.key.display()))?,
    };
    // The name follows from the key. So later runs know it, and no two authorities share it.
    let tail = key.der_bytes().iter().rev().take(6).map(|byte| format!("{byte:02x}"));
    let name = format!("peer-ring authority {}", tail.collect::<String>());
    let mut authority = params(&[], &name, AUTHORITY_LIFE)?;
    authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    if is_new {
        write(files, &authority.self_signed(&key)?.pem(), &key)?;
        say(format_args!("{} is a new authority", files.certificate.display()));
    }
    Ok(Issuer::new(authority, key))
}

fn params(hosts: &[String], name: &str, life: Duration) -> anyhow::Result<CertificateParams> {
    let now = rcgen::date_time_ymd(1970, 1, 1) + SystemTime::UNIX_EPOCH.elapsed()?;
    let mut params = CertificateParams::new(hosts)?;
    params.distinguished_name.push(DnType::CommonName, name);
    (params.not_before, params.not_after) = (now - BACKDATED, now + life);
    Ok(params)
}

fn files(directory: &Path, name: &str) -> CertificateFiles {
    let [certificate, key] = ["pem", "key"].map(|kind| directory.join(format!("{name}.{kind}")));
    CertificateFiles { certificate, key }
}

/// Replaces each file in one step, since a node may be reading it. A file keeps its permissions.
/// Only the owner can read a new key.
fn write(files: &CertificateFiles, certificate: &str, key: &KeyPair) -> anyhow::Result<()> {
    let key = key.serialize_pem();
    for (path, text, mode) in
        [(&files.key, &key[..], 0o600), (&files.certificate, certificate, 0o644)]
    {
        let replace = || {
            let mut draft = NamedTempFile::new_in(path.parent().unwrap_or(Path::new(".")))?;
            draft.write_all(text.as_bytes())?;
            let earlier = fs::metadata(path).map(|it| it.permissions());
            draft.as_file().set_permissions(earlier.unwrap_or(fs::Permissions::from_mode(mode)))?;
            anyhow::Ok(draft.persist(path)?.sync_all()?)
        };
        replace().with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}

fn name(text: &str) -> Result<String, String> {
    check_name(text).map(|()| text.to_owned()).map_err(|bad| bad.to_string())
}

fn host(text: &str) -> Result<String, &'static str> {
    let is_label = |label: &str| check_name(label).is_ok();
    let is_name = text.trim_start_matches("*.").split('.').all(is_label);
    let is_host = is_name || text.parse::<std::net::IpAddr>().is_ok();
    is_host.then(|| text.to_owned()).ok_or("give a DNS name or an IP address, without a port")
}

fn life(text: &str) -> Result<Duration, &'static str> {
    let has_unit = !text.ends_with(|last: char| last.is_ascii_digit());
    let life = time::parse(text).filter(|life| has_unit && *life <= AUTHORITY_LIFE);
    life.ok_or("give a time with a unit, such as 90d, and ten years at most")
}
