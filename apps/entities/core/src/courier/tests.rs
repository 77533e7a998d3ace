use peer_ring_core::app::table_key;
use peer_ring_core::id::AppId;
use peer_ring_core::record::{Freshness, Record};

use super::*;
use crate::Entities;
use crate::app::command::Reply;
use crate::keys::Pair;
use crate::records::{Channel, write};

struct World {
    courier: Courier,
    now: Now,
    senders: usize,
}

impl World {
    fn new(busy_from: usize) -> Self {
        let settings = CourierSettings {
            effects_max: 1,
            lease: Duration::ZERO,
            busy_from,
            busy_channels_min: 5,
            busy_wait_max: Duration::from_millis(250),
        };
        let app = EntityApp::new(Entities::new("test"));
        let courier = Courier::new(&app, Start::new(1, false), settings);
        Self { courier, now: Now::default(), senders: 0 }
    }

    /// Announces new channels to one receiver, each with so many `messages`.
    fn announce(&mut self, channels: usize, messages: u32) {
        let address = |id: String| Address { kind: "wallet".into(), id };
        let letter = Letter::new("credit", &()).unwrap();
        let tail = (1..=messages).map(|it| (Stamp(it.into()), letter.clone())).collect();
        let value = Some(write(&Channel { count: messages, tail, ..Channel::default() }));
        for _ in 0..channels {
            self.senders += 1;
            let pair = Pair { from: address(self.senders.to_string()), to: address("bob".into()) };
            let key = table_key(AppId::of("entities"), &pair.channel_key());
            let record = Record { freshness: Freshness::NONE, value: value.clone() };
            self.courier.take_announced(&[Entry { key, record }], &mut Outbox::new());
        }
    }

    /// The commands that it sends `ms` later.
    fn sent_after(&mut self, ms: u64) -> Vec<Command> {
        let (pause, mut out) = (Duration::from_millis(ms), Outbox::new());
        self.now = Now { tick: self.now.tick + pause, wall: self.now.wall.after(pause) };
        self.courier.wake(self.now, &mut out);
        let command = |order| if let Out::Ask(_, command) = order { Some(command) } else { None };
        std::iter::from_fn(|| out.pop()).filter_map(command).collect()
    }

    /// Ends the delivery with this number.
    fn deliver(&mut self, number: u64) {
        let reply = Reply::Delivered { upto: Stamp::LIMIT, ran: 1, refused: 0, error: None };
        self.courier.handle(self.now, In::Reply(number, Ok(Ok(reply))), &mut Outbox::new());
    }
}

#[test]
fn a_courier_at_its_limit_sends_a_partitions_chores_in_one_command() {
    let mut world = World::new(usize::MAX);
    world.announce(ASKS_MAX, 1);
    world.announce(9, 0);
    assert_eq!(world.sent_after(0).len(), ASKS_MAX);
    assert!(world.sent_after(1_000).is_empty());
    world.deliver(1);
    assert!(matches!(&world.sent_after(0)[..], [Command::Chores(all)] if all.len() == 9));
}

#[test]
fn a_busy_courier_holds_back_only_single_messages_until_a_place_is_free() {
    let mut world = World::new(2);
    world.announce(5, 1);
    assert_eq!(world.sent_after(0).len(), 2);
    world.announce(1, 2);
    assert_eq!(world.sent_after(0).len(), 1);
    world.deliver(1);
    assert!(world.sent_after(0).is_empty());
    world.deliver(2);
    assert!(world.courier.deadline().is_some_and(|at| at <= world.now.tick));
    assert_eq!(world.sent_after(0).len(), 3);
}

#[test]
fn a_courier_with_few_channels_holds_nothing_back() {
    let mut world = World::new(2);
    world.announce(4, 1);
    assert_eq!(world.sent_after(0).len(), 4);
}

#[test]
fn commands_that_hang_delay_the_others_only_by_the_longest_wait() {
    let mut world = World::new(2);
    world.announce(5, 1);
    assert_eq!([0, 249, 1].map(|ms| world.sent_after(ms).len()), [2, 0, 3]);
}
