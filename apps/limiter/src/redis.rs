//! The Redis front: `CL.THROTTLE key max_burst count period [quantity [mode]]`, as redis-cell answers it.

use std::pin::Pin;

use peer_ring_fronts::{CommandSpec, RedisCommand, Replies, Request};

use crate::decision::seconds;
use crate::limit::{Algorithm, BadLimit, Limit, Mode};
use crate::limiter::{Limiter, Target};
use crate::period::Period;

/// The command, for the Redis front of a node.
#[derive(Clone, Debug)]
pub struct Throttle(pub Limiter);

impl RedisCommand for Throttle {
    fn name(&self) -> &'static str {
        "cl.throttle"
    }

    fn spec(&self) -> CommandSpec {
        // Any arity, since a wrong one is answered with the usage.
        CommandSpec::new(self.name(), -1).with_summary("Counts a hit against a rate limit.")
    }

    fn serve<'a>(
        &'a self,
        requests: &'a [Request],
        mut replies: Replies<'a>,
    ) -> Pin<Box<dyn Future<Output = ()> + 'a>> {
        Box::pin(async move {
            let mut hits = Vec::with_capacity(requests.len());
            let parsed: Vec<_> =
                requests.iter().map(|it| parse(it).map(|hit| hits.push(hit))).collect();
            let mut decided = hits.iter().zip(self.0.hit_all(&hits).await);
            for parsed in parsed {
                match parsed.map(|()| decided.next().expect("one for each hit")) {
                    Err(problem) => replies.refuse(problem),
                    Ok((_, Err(failure))) => replies.fail(&failure),
                    Ok(((target, _), Ok(decision))) => replies.succeed(|writer| {
                        writer.array(5);
                        writer.integer(decision.is_over.into());
                        writer.integer(target.limit().burst() as i64);
                        writer.integer(decision.remaining as i64);
                        writer
                            .integer(decision.retry_after.map_or(-1, |wait| seconds(wait) as i64));
                        writer.integer(seconds(decision.reset_after) as i64);
                    }),
                }
            }
        })
    }
}

fn parse(request: &Request) -> Result<(Target, u64), BadLimit> {
    let Some(key) = request.get(1).filter(|_| (5..=7).contains(&request.count())) else {
        return Err(BadLimit::new(
            "usage",
            "CL.THROTTLE key max_burst count period [quantity [EXACT|LEASED|GLOBAL]]",
        ));
    };
    let text = |at| request.get(at).map(|word| str::from_utf8(word).unwrap_or_default());
    let number = |at, field, least| {
        let number =
            text(at).map_or(Some(1), |text| text.parse::<u64>().ok()).filter(|it| *it >= least);
        let problem = ["give a whole number", "give a whole number above 0"][least as usize];
        number.ok_or(BadLimit::new(field, problem))
    };
    let (burst, count) = (number(2, "max_burst", 0)?.saturating_add(1), number(3, "count", 1)?);
    let period = Period::Millis(number(4, "period", 1)?.saturating_mul(1_000));
    let mode = text(6).map_or(Ok(Mode::Exact), str::parse)?;
    let limit = Limit::of(count, period).algorithm(Algorithm::Gcra).burst(burst).mode(mode);
    Ok((Target::new(key, limit.build()?), number(5, "quantity", 0)?))
}
