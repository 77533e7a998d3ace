//! A subject for tests: pages that any client can read and write.

use peer_ring_core::app::{App, Plan, Records};
use peer_ring_core::key::Key;

use crate::simulation::{Campaign, Simulation};
use crate::subject::Subject;

/// Pages with a number on each.
#[derive(Clone)]
pub struct Pages;

impl App for Pages {
    const NAME: &'static str = "pages";
    /// A page and the number to write; `None` for a read.
    type Command = (u8, Option<u64>);
    type Reply = Option<u64>;

    fn key((page, _): &(u8, Option<u64>)) -> Key {
        Key::new(&[*page])
    }

    fn plan(&self, (_, written): &(u8, Option<u64>)) -> Plan {
        if written.is_some() { Plan::write(3, 2) } else { Plan::read(3, 2) }
    }

    fn handle(
        &mut self,
        records: &mut Records<'_>,
        (page, written): (u8, Option<u64>),
    ) -> Option<u64> {
        match written {
            Some(number) => records.put_as(page.to_string(), &number),
            None => return records.get_as(page.to_string()),
        }
        written
    }
}

/// Five nodes with pages, and clients that read and write them.
pub fn campaign() -> Campaign<impl Subject> {
    Simulation::new(1).nodes(5).app(Pages).workload(|draw| {
        let page = u8::try_from(draw.below(3)).expect("a small number");
        (page, (draw.below(2) == 0).then(|| draw.below(1_000)))
    })
}
