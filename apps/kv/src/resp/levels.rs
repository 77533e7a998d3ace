//! Requests to a namespace that is causal or has siblings, and `SESSION`, `SIBLINGS` and `RESOLVE`.
//!
//! A connection is a session. Each of its commands needs the token of the one before, so they run one
//! after the other.

use bytes::Bytes;
use peer_ring_fronts::Request;
use peer_ring_fronts::resp::arguments::{Arguments, quoted};
use peer_ring_fronts::resp::refusal::Refusal;
use peer_ring_kv_core::resp::refusal::RequestRefusal;

use crate::app::Found;
use crate::causal::Token;
use crate::client::{KvClient, Session};
use crate::level::Level;
use crate::redis::times::integer;
use crate::redis::{KeyOp, Op, Query, SetOp, Value};
use crate::rejection::{Rejection, Unserved};
use crate::siblings::{Answer, Merge, context_of, context_text};
use crate::ttl::Ttl;

/// A request that is served here.
pub(super) enum LevelRequest {
    /// A command that Redis has too.
    Op(Op),
    Siblings(Bytes),
    Resolve {
        key: Bytes,
        context: Bytes,
        value: Option<Bytes>,
    },
}

/// Why it was not served.
pub(super) enum Trouble {
    Refused(RequestRefusal),
    Unserved(Unserved),
}

impl<T: Into<Unserved>> From<T> for Trouble {
    fn from(unserved: T) -> Self {
        Self::Unserved(unserved.into())
    }
}

/// Serves `SESSION`.
pub(super) fn session(session: &mut Session, request: &Request) -> Result<Value, RequestRefusal> {
    let upper = |at| request.get(at).unwrap_or_default().to_ascii_uppercase();
    match (&upper(1)[..], request.count(), &upper(2)[..]) {
        (b"GET", 2, _) => return Ok(Value::Bulk(session.token.to_string().into())),
        (b"JOIN", 3, _) => session.token.join(&Token::from_text(request.word(2))?),
        (b"RESET", 2, _) => session.token = Token::default(),
        (b"BEHIND", 3, b"WAIT") => session.is_impatient = false,
        (b"BEHIND", 3, b"FAIL") => session.is_impatient = true,
        (b"HELP", 2, _) => {
            let lines = [
                "SESSION GET: the token of this connection.",
                "SESSION JOIN token: adds the past of that token.",
                "SESSION RESET: forgets the past.",
                "SESSION BEHIND WAIT | FAIL: what a command does if the owners are behind.",
            ];
            return Ok(Value::Array(lines.map(|line| Value::Status(line.into())).into()));
        }
        (b"GET" | b"JOIN" | b"RESET" | b"BEHIND" | b"HELP", ..) => {
            return Err(Refusal::Syntax.into());
        }
        _ => {
            let given = quoted(request.word(1));
            return Err(Refusal::UnknownSubcommand { command: "SESSION", given }.into());
        }
    }
    Ok(Value::OK)
}

/// Parses `RESOLVE`.
pub(super) fn resolve(request: &Request) -> Result<LevelRequest, Refusal> {
    if request.count() > 4 {
        return Err(Refusal::Syntax);
    }
    let (key, context, value) = (request.kept(1), request.kept(2), request.bytes(3));
    Ok(LevelRequest::Resolve { key, context, value })
}

/// One connection's way to the store.
pub(super) struct Caller<'a> {
    pub client: KvClient,
    pub session: &'a mut Session,
    /// The maximum size of the values in one reply.
    pub values_bytes_max: u32,
}

impl Caller<'_> {
    pub(super) async fn serve(mut self, request: LevelRequest) -> Result<Value, Trouble> {
        let namespace = self.client.current_namespace();
        let text =
            |key: &[u8], it: &Answer| Value::Bulk(context_text(namespace, key, &it.context).into());
        match request {
            LevelRequest::Siblings(key) => {
                let answer = self.client.siblings(key.clone()).await?;
                let values = answer.values.iter().map(|it| Value::Bulk(it.value.clone()));
                Ok(Value::Array([text(&key, &answer)].into_iter().chain(values).collect()))
            }
            LevelRequest::Resolve { key, context, value } => {
                let context = context_of(namespace, &key, &context)?;
                Ok(text(&key, &self.client.resolve(key.clone(), Some(context), value).await?))
            }
            LevelRequest::Op(op) => self.run(op).await,
        }
    }

    async fn run(&mut self, op: Op) -> Result<Value, Trouble> {
        let is_counter = self.client.level() == Some(Level::Siblings(Some(Merge::Counter)));
        let mut count = 0;
        match op {
            // All siblings give the same answer.
            Op::Key(key, KeyOp::Read(query @ (Query::Exists | Query::Type | Query::Expiry(_)))) => {
                return Ok(query.answer(self.values(key).await?.last(), self.client.wall()));
            }
            Op::Key(key, KeyOp::Read(query)) => {
                return Ok(query.answer(self.get(key).await?.as_ref(), self.client.wall()));
            }
            Op::Key(
                key,
                KeyOp::Set(SetOp {
                    value,
                    expires,
                    keeps_ttl: false,
                    must_exist: None,
                    gets: false,
                }),
            ) => {
                self.put(key, value, expires.map_or(Ttl::Namespace, Ttl::Until)).await?;
                return Ok(Value::OK);
            }
            Op::Key(key, KeyOp::Increment(by)) if is_counter => {
                let sum = self.client.add(key, by).await?.values.pop();
                return Ok(sum
                    .and_then(|it| integer(&it.value).ok())
                    .map_or(Value::Null, Value::Integer));
            }
            Op::SetAll { pairs, only_new: false } => {
                for (key, value) in pairs {
                    self.put(key, value, Ttl::Namespace).await?;
                }
                return Ok(Value::OK);
            }
            Op::Values(keys) => return self.get_all(keys).await,
            Op::Count(keys) => {
                for key in keys {
                    count += i64::from(!self.values(key).await?.is_empty());
                }
            }
            Op::Delete(keys) => {
                for key in keys {
                    count += i64::from(self.delete(key).await?);
                }
            }
            Op::Say(reply) => return Ok(reply),
            _ => return Err(Rejection::NoChanges.into()),
        }
        Ok(Value::Integer(count))
    }

    fn is_causal(&self) -> bool {
        self.client.level() == Some(Level::Causal)
    }

    async fn values(&mut self, key: Bytes) -> Result<Vec<Found>, Unserved> {
        if self.is_causal() {
            return Ok(self.client.get_in(self.session, key).await?.into_iter().collect());
        }
        Ok(self.client.siblings(key).await?.values)
    }

    async fn get(&mut self, key: Bytes) -> Result<Option<Found>, Unserved> {
        let mut values = self.values(key).await?;
        match u32::try_from(values.len()).unwrap_or(u32::MAX) {
            0 | 1 => Ok(values.pop()),
            several => Err(Rejection::Conflict(several).into()),
        }
    }

    async fn get_all(&mut self, keys: Vec<Bytes>) -> Result<Value, Trouble> {
        let (mut values, mut bytes, bytes_max) = (Vec::new(), 0, self.values_bytes_max);
        for key in keys {
            let value = self.get(key).await?.map_or(Value::Null, |it| Value::Bulk(it.value));
            bytes += value.bytes();
            if bytes > bytes_max as usize {
                return Err(Trouble::Refused(RequestRefusal::ReplyTooLarge { bytes_max }));
            }
            values.push(value);
        }
        Ok(Value::Array(values))
    }

    async fn put(&mut self, key: Bytes, value: Bytes, ttl: Ttl) -> Result<(), Unserved> {
        if self.is_causal() {
            return self.client.put_in(self.session, key, value, ttl).await.map(drop);
        }
        if self.client.expiry(ttl).is_some() {
            return Err(Rejection::NoExpiry.into());
        }
        self.client.resolve(key, None, Some(value)).await.map(drop)
    }

    async fn delete(&mut self, key: Bytes) -> Result<bool, Unserved> {
        if self.is_causal() {
            return Ok(self.client.delete_in(self.session, key).await?.existed);
        }
        Ok(self.client.resolve(key, None, None).await?.existed)
    }
}
