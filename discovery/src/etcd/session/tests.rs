//! Tests against a real etcd, for cases that tests of the whole source cannot trigger on every etcd
//! release.

use peer_ring_core::id::NodeName;
use peer_ring_testkit::servers::etcd::EtcdServer;
use peer_ring_testkit::servers::is_there;
use rcgen::KeyPair;
use tokio::time::sleep;

use super::*;

/// Newer releases check the token on each lease renewal. This release needs an explicit request.
#[tokio::test]
async fn a_token_whose_time_is_over_is_replaced_and_all_is_opened_anew() {
    if !is_there("etcd") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let (key, public) = (folder.path().join("key.pem"), folder.path().join("public.pem"));
    let pair = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    std::fs::write(&key, pair.serialize_pem()).unwrap();
    std::fs::write(&public, pair.public_key_pem()).unwrap();
    let (key, public) = (key.display(), public.display());
    let tokens =
        format!("--auth-token=jwt,pub-key={public},priv-key={key},sign-method=ES256,ttl=2s");
    let server = EtcdServer::alone("http", vec![tokens]);
    let mut root = Client::connect([server.endpoint()], None).await.unwrap();
    root.user_add("root", "r", None).await.unwrap();
    root.role_add("root").await.unwrap();
    root.user_grant_role("root", "root").await.unwrap();
    root.auth_enable().await.unwrap();

    let password = folder.path().join("password");
    std::fs::write(&password, "r").unwrap();
    let settings = Settings {
        endpoints: vec![server.endpoint()],
        user: Some("root".into()),
        password_file: Some(password),
        ..Settings::default()
    };
    let own = Sighting::new(NodeName::new("n1").unwrap(), "h:1");
    let mut session = Members::new(settings, own).connect().await.unwrap();
    let once = ConnectOptions::new().with_user("root", "r");
    let mut once = Client::connect([server.endpoint()], Some(once)).await.unwrap();
    sleep(Duration::from_secs(4)).await;
    let error = once.get("x", None).await.unwrap_err();
    assert!(is_token_old(&error), "{error}");
    assert_eq!(session.renew(error).await.unwrap(), In::Connected);
    let Ok(Some(In::Granted { lease })) = session.ask(RegistryRequest::Grant).await else {
        panic!()
    };
    assert_eq!(session.ask(RegistryRequest::KeepAlive { lease }).await, Ok(None));
    // A token that is rejected immediately has not expired.
    sleep(Duration::from_secs(4)).await;
    let error = once.get("x", None).await.unwrap_err();
    session.renewed_at = Instant::now();
    assert!(session.renew(error).await.is_err());
}
