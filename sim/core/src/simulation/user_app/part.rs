//! An author's app as one of several.

use std::time::Duration;

use peer_ring_core::app::{App, Apps};
use peer_ring_core::coordinator::Ask;

use crate::check::Violation;
use crate::service::AnyServices;
use crate::simulation::UserApp;
use crate::story::Words;
use crate::subject::several::{Encoded, Part, SeenOfAll};
use crate::subject::{Asking, Caller, Same, Subject};

impl<A: App<Command: Send + Sync> + Sync> Part for UserApp<A> {
    fn name(&self) -> &'static str {
        A::NAME
    }

    fn has_former(&self) -> bool {
        self.former.is_some()
    }

    fn add_app(&self, apps: &mut Apps, is_former: bool) {
        match self.former.as_ref().filter(|_| is_former) {
            Some(former) => (former.add)(apps),
            None => apps.add(self.app.clone()).expect("each app has its own name"),
        }
    }

    fn add_services(&self, services: &mut AnyServices) {
        self.services.iter().for_each(|(_, add)| add(&self.app, services));
    }

    fn workload(&self) -> Option<Caller<'_, Encoded>> {
        let draw = self.workload.as_ref()?;
        Some(Box::new(move |stream| Encoded::of::<A>(&draw(stream))))
    }

    fn replica_count(&self, call: &Encoded) -> u8 {
        self.app.plan(&call.command::<A>()).n
    }

    fn needs_newest_wire(&self) -> bool {
        Subject::needs_newest_wire(self, &Same)
    }

    fn first_calls(&self) -> Vec<Encoded> {
        self.first.iter().map(|it| Encoded::of::<A>(it)).collect()
    }

    fn last_calls(&self) -> Vec<Encoded> {
        self.last.iter().map(|it| Encoded::of::<A>(it)).collect()
    }

    fn ticks_for(&self) -> Option<Duration> {
        self.ticks_for
    }

    fn react(&self, call: &Encoded, reply: &Encoded) -> Option<Encoded> {
        let next = self.reaction.as_ref()?(&call.command::<A>(), &reply.reply::<A>())?;
        Some(Encoded::of::<A>(&next))
    }

    fn ask(&self, call: &Encoded, asking: Asking<'_, Encoded>) -> Ask {
        let Asking { id, wall, timeout, is_former, ring, .. } = asking;
        let asking = Asking { id, wall, timeout, told: None, is_former, ring };
        Subject::ask(self, &Same, &call.command::<A>(), asking)
    }

    fn can_read(&self, call: &Encoded, reply: &[u8]) -> bool {
        Subject::can_read(self, &call.command::<A>(), reply)
    }

    fn judge(&self, seen: &SeenOfAll) -> Result<(), Violation> {
        Subject::judge(self, &Same, &seen.of::<A>())
    }

    fn read_call(&self, words: &str) -> Result<Encoded, String> {
        Subject::read_call(self, words).map(|it| Encoded::of::<A>(&it))
    }

    fn words(&self) -> Box<dyn Words + Send> {
        Subject::words(self)
    }
}
