use std::cell::RefCell;
use std::rc::Rc;

use actix::{Actor as _, Addr};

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

    fn look(&mut self, _: &Gatherer) {}

    fn report(&self, actor: &Gatherer) -> usize {
        actor.gathered
    }

    fn kind(_: &Duration) -> &'static str {
        "work"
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
