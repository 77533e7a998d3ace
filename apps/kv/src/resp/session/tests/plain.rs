//! The short way of `GET` and `SET` asks what the general way does, which takes names in mixed case.

use super::*;

#[test]
fn both_ways_send_the_same_commands_and_refusals() {
    let run = |get: &str, set: &str, ttl_ms| {
        let limits = Limits { key_bytes_max: 4, value_bytes_max: 4, ..roomy() };
        let settings = Settings { ttl_ms, ..Settings::default() };
        let mut world = World::with(limits, RedisConfig::default(), settings);
        for line in ["R 12345", "W 12345 v", "W k 12345", "R 1234", "W k 1234", "R 1234", "R k"] {
            world.types(&line.replace('R', get).replace('W', set));
        }
        (world.session.asking.node.asked.clone(), world.waiting.is_some(), world.told())
    };
    for ttl_ms in [None, Some(50)] {
        assert_eq!(run("GET", "SET", ttl_ms), run("Get", "Set", ttl_ms));
    }
}
