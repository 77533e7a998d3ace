use peer_ring_testkit::servers::dns::{Server, address};

use super::*;

fn asker(server: &Server) -> DnsResolver {
    let settings = Settings { servers: vec![server.at], ..Settings::default() };
    let mut asker = DnsResolver::new(&settings).unwrap();
    asker.search = ["a.test.", "b.test."].map(|end| end.parse().unwrap()).into();
    asker
}

#[tokio::test]
async fn a_failure_for_one_name_of_the_search_list_is_no_word_that_there_is_none() {
    let server = Server::start().await;
    let asker = asker(&server);
    let ring = "ring".parse().unwrap();
    let none = asker.records(&ring, RecordType::A).await.unwrap_err();
    assert!(none.is_nx_domain(), "{none}");
    for name in ["ring.a.test.", "ring.b.test.", "ring."] {
        server.zone().fails = vec![(name.parse().unwrap(), RecordType::A)];
        let failure = asker.records(&ring, RecordType::A).await.unwrap_err();
        assert!(!failure.is_no_records_found(), "{name}: {failure}");
    }
    // An expansion that has records is still found.
    server.zone().fails = vec![("ring.a.test.".parse().unwrap(), RecordType::A)];
    server.zone().records = vec![address("ring.b.test.", "10.0.0.1", 1)];
    assert!(asker.records(&ring, RecordType::A).await.is_ok());
}
