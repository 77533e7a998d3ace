use std::cell::RefCell;
use std::rc::Rc;
use std::task::{self, Poll};

use actix::{Actor as _, Addr};
use futures::StreamExt;
use futures::channel::{mpsc, oneshot};
use futures::stream::{self, Stream};

use super::*;

/// How many inputs each turn has had.
type Turns = Rc<RefCell<Vec<usize>>>;

/// An actor whose inputs are how long it takes for them.
struct Gatherer {
    gathered: usize,
    turns: Turns,
}

impl Actor for Gatherer {
    type In = Duration;
    type Out = ();

    fn handle(&mut self, _: Now, _: Duration, _: &mut Outbox<()>) {
        unreachable!("nobody watches its turns");
    }

    fn gather(&mut self, _: Now, span: Duration, _: &mut Outbox<()>) {
        std::thread::sleep(span);
        self.gathered += 1;
    }

    fn release(&mut self, _: &mut Outbox<()>) {
        self.turns.borrow_mut().push(std::mem::take(&mut self.gathered));
    }

    fn deadline(&self) -> Option<Instant> {
        None
    }

    fn wake(&mut self, _: Now, _: &mut Outbox<()>) {}
}

impl NodePort<Gatherer> for () {
    type Call = ();
    type Report = usize;

    const NAME: &'static str = "gatherer";

    fn perform(&mut self, _: Now, (): (), _: &mut Outbox<Duration>) {}

    fn admit(&mut self, _: Now, _: Duration, (): ()) -> Option<Duration> {
        Some(Duration::ZERO)
    }

    fn look(&mut self, _: Now, _: &Gatherer) {}

    fn report(&self, actor: &Gatherer) -> usize {
        actor.gathered
    }

    fn kind(_: &Duration) -> &'static str {
        "work"
    }
}

/// A feed of a stream's items, one at a time.
struct Items<S>(S);

impl<S: Stream<Item = Duration> + Unpin + Send> Feed<Duration> for Items<S> {
    fn poll_inputs(
        &mut self,
        context: &mut task::Context<'_>,
        inputs: &mut Vec<Duration>,
    ) -> Poll<FeedState> {
        self.0.poll_next_unpin(context).map(|item| {
            inputs.extend(item);
            item.map_or(FeedState::Ended, |_| FeedState::HasMore)
        })
    }
}

fn start() -> (Addr<ActorHost<Gatherer, ()>>, Turns) {
    let turns = Turns::default();
    let actor = Gatherer { gathered: 0, turns: Rc::clone(&turns) };
    (ActorHost::new(actor, (), NodeClock::start(), Stopper::new(), 1_000).start(), turns)
}

async fn first_turns(turns: &Turns) -> Vec<usize> {
    while turns.borrow().is_empty() {
        tokio::task::yield_now().await;
    }
    turns.take()
}

#[actix_rt::test]
async fn an_actor_with_much_to_do_lets_others_have_a_turn_before_it_has_done_all() {
    let (host, turns) = start();
    (0..100).for_each(|_| host.do_send(Inputs(vec![Duration::from_millis(1)])));
    assert!(first_turns(&turns).await.iter().sum::<usize>() < 100, "it kept the thread to itself");
}

#[actix_rt::test]
async fn a_turn_takes_all_that_is_in_the_mailbox() {
    tokio::time::pause();
    let (host, turns) = start();
    host.do_send(Inputs(vec![Duration::ZERO; 2]));
    (0..3).for_each(|_| host.do_send(Calls::new(vec![()])));
    assert_eq!(first_turns(&turns).await, [5]);
}

#[actix_rt::test]
async fn who_inspects_an_actor_finds_nothing_put_off() {
    let ((host, _turns), (sender, report)) = (start(), oneshot::channel());
    host.do_send(Inputs(vec![Duration::ZERO]));
    host.do_send(Inspect(sender));
    assert_eq!(report.await, Ok(0));
}

#[actix_rt::test]
async fn a_feed_wakes_its_host_and_shares_a_turn_with_the_mailbox() {
    tokio::time::pause();
    let ((host, turns), (sender, items)) = (start(), mpsc::unbounded());
    host.do_send(Attach(Box::new(Items(items))));
    first_turns(&turns).await;
    sender.unbounded_send(Duration::ZERO).unwrap();
    assert_eq!(first_turns(&turns).await, [1]);
    host.do_send(Inputs(vec![Duration::ZERO]));
    sender.unbounded_send(Duration::ZERO).unwrap();
    assert_eq!(first_turns(&turns).await, [2]);
}

#[actix_rt::test]
async fn a_feed_without_end_starves_neither_the_mailbox_nor_other_tasks() {
    let ((host, turns), (sender, report)) = (start(), oneshot::channel());
    host.do_send(Attach(Box::new(Items(stream::repeat(Duration::from_millis(1))))));
    first_turns(&turns).await;
    host.do_send(Inspect(sender));
    assert_eq!(report.await, Ok(0));
}

#[actix_rt::test]
async fn a_full_mailbox_does_not_starve_a_feed() {
    let ((host, turns), (sender, items)) = (start(), mpsc::unbounded());
    host.do_send(Attach(Box::new(Items(items.take(0)))));
    (0..100).for_each(|_| host.do_send(Inputs(vec![Duration::from_millis(1)])));
    assert!(first_turns(&turns).await.iter().sum::<usize>() < 100);
    assert!(sender.is_closed(), "the feed was read to its end");
}

/// How many inputs a host has taken until another task reads from a socket that was written as the host began.
async fn inputs_before_a_read(give: impl FnOnce(&Addr<ActorHost<Gatherer, ()>>)) -> usize {
    let (mut writer, reader) = std::os::unix::net::UnixStream::pair().unwrap();
    reader.set_nonblocking(true).unwrap();
    let (reader, (host, turns)) = (tokio::net::UnixStream::from_std(reader).unwrap(), start());
    let seen = actix_rt::spawn(async move {
        reader.readable().await.unwrap();
        turns.borrow().iter().sum()
    });
    give(&host);
    std::io::Write::write_all(&mut writer, b"!").unwrap();
    seen.await.unwrap()
}

#[actix_rt::test]
async fn a_ready_socket_goes_before_a_second_long_input() {
    let feed = || Attach(Box::new(Items(stream::iter([HELD_MAX; 3]))));
    let mail = || Inputs(vec![HELD_MAX]);
    assert_eq!(inputs_before_a_read(|host| host.do_send(feed())).await, 1);
    assert_eq!(inputs_before_a_read(|host| (0..3).for_each(|_| host.do_send(mail()))).await, 1);
}

#[actix_rt::test]
async fn long_inputs_in_the_mailbox_do_not_starve_a_feed() {
    let ((host, turns), (sender, items)) = (start(), mpsc::unbounded());
    host.do_send(Attach(Box::new(Items(items.take(0)))));
    (0..5).for_each(|_| host.do_send(Inputs(vec![HELD_MAX])));
    while !sender.is_closed() {
        tokio::task::yield_now().await;
    }
    assert!(turns.borrow().iter().sum::<usize>() < 5);
}

#[actix_rt::test]
async fn a_feed_that_panics_ends_alone() {
    let (host, turns) = start();
    host.do_send(Attach(Box::new(Items(stream::repeat_with(|| panic!("on purpose"))))));
    first_turns(&turns).await;
    host.do_send(Inputs(vec![Duration::ZERO]));
    assert_eq!(first_turns(&turns).await, [1]);
}

/// A port that wants a second look some time after its first, and says when it has had it.
struct Lingerer(Option<Instant>, Option<oneshot::Sender<()>>);

impl NodePort<Gatherer> for Lingerer {
    type Call = ();
    type Report = ();

    const NAME: &'static str = "lingerer";

    fn perform(&mut self, _: Now, (): (), _: &mut Outbox<Duration>) {}

    fn admit(&mut self, _: Now, _: Duration, (): ()) -> Option<Duration> {
        None
    }

    fn look(&mut self, now: Now, _: &Gatherer) {
        if *self.0.get_or_insert(now.tick + Duration::from_millis(2)) <= now.tick {
            self.0 = None;
            self.1.take().unwrap().send(()).unwrap();
        }
    }

    fn deadline(&self) -> Option<Instant> {
        self.0
    }

    fn report(&self, _: &Gatherer) {}

    fn kind(_: &Duration) -> &'static str {
        "work"
    }
}

#[actix_rt::test]
async fn a_port_looks_again_at_its_deadline() {
    let (actor, (sender, looked)) =
        (Gatherer { gathered: 0, turns: Turns::default() }, oneshot::channel());
    let port = Lingerer(None, Some(sender));
    let _host = ActorHost::new(actor, port, NodeClock::start(), Stopper::new(), 1).start();
    assert_eq!(tokio::time::timeout(peer_ring_testkit::PATIENCE, looked).await, Ok(Ok(())));
}
