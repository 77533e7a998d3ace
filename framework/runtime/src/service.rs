//! Hosts a [`Service`]: gives it its inputs, performs its orders, and wakes it.
//!
//! The service is behind one lock, and runs on the thread of whoever has an input for it. So a message changes
//! threads at most once on its way from a client's socket to a link, or to another client's socket.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::task::Waker;

use peer_ring_core::actor::{Instant, Now, Outbox};
use peer_ring_core::app::App;
use peer_ring_core::id::Seat;
use peer_ring_core::peer::Entry;
use peer_ring_core::service::{In, InOf, Out, OutOf, Service, Start};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::casts::Casts;
use crate::clock::NodeClock;
use crate::defined::Defined;
use crate::handle::{Handle, HandleState};
use crate::lock::lock;

/// A running service, for the callers on its node. Cheap to clone.
///
/// The service runs until the node stops. This handle does not keep the node's memory alive.
pub struct ServiceHandle<S: Service, C = OnEvent<S>>(Arc<Host<S, C>>);

/// The callers of a service that the builder has started.
pub(crate) type OnEvent<S> = Box<dyn FnMut(<S as Service>::Event) + Send>;

/// Passes a service's events on to the callers on its node. Any `FnMut(Event)` does.
///
/// It runs under the service's lock, on any thread. It must not block, or call the service.
pub trait Callers<Event>: Send + 'static {
    /// Takes an event. The `wakers` are woken when the lock is released.
    fn deliver(&mut self, event: Event, wakers: &mut Vec<Waker>);

    /// Learns that the node has stopped.
    fn stop(&mut self, _wakers: &mut Vec<Waker>) {}
}

/// What a service's lock guards.
#[non_exhaustive]
pub struct Hosted<S: Service, C> {
    /// The service.
    pub service: S,
    /// Its orders that are not performed yet.
    pub out: Outbox<S::Out>,
    /// Who gets its events.
    pub callers: C,
    /// When the timer fires.
    armed: Option<Instant>,
    node: WeakHandle<S::App>,
}

struct Host<S: Service, C> {
    hosted: Mutex<Hosted<S, C>>,
    casts: Casts,
    clock: NodeClock,
    /// [`Service::is_listening`], as of the last call.
    is_listening: AtomicBool,
    /// Signals that the deadline is earlier than the timer.
    rearm: Notify,
    /// Signals a cast, or a change of the cluster.
    heard: Notify,
}

/// The node may own a service's handle, so a strong one would be a cycle.
struct WeakHandle<A> {
    app: A,
    defined: Arc<Mutex<Defined<A>>>,
    shared: Weak<HandleState>,
}

/// The task of a service. It is dropped when the node's threads end.
struct Running<S: Service, C: Callers<S::Event>>(ServiceHandle<S, C>);

impl<A: App> Handle<A> {
    /// Starts a service on a node that runs already; `None` if it has one of that name.
    ///
    /// Unlike [`Builder::service`](crate::Builder::service), it misses the casts that have come so far.
    pub fn start_service<S: Service<App = A>, C: Callers<S::Event>>(
        &self,
        new: impl FnOnce(Start) -> S,
        callers: C,
    ) -> Option<ServiceHandle<S, C>> {
        let service = new(Start::new(rand::random(), self.is_sidecar()));
        let (app, defined) = (self.app.clone(), Arc::clone(&self.defined));
        let node = WeakHandle { app, defined, shared: Arc::downgrade(&self.shared) };
        let host = ServiceHandle(Arc::new(Host {
            hosted: Mutex::new(Hosted { service, out: Outbox::new(), callers, armed: None, node }),
            casts: Casts::new(S::NAME, &self.shared),
            clock: self.shared.clock.clone(),
            is_listening: AtomicBool::new(false),
            rearm: Notify::new(),
            heard: Notify::new(),
        }));
        let (of_casts, of_writes) = (Arc::downgrade(&host.0), Arc::downgrade(&host.0));
        // An early cast waits for this lock, so the service hears of its cluster first.
        let (mut hosted, own) = (host.lock(), self.name().seat());
        self.casts(S::NAME, move |from, payload| {
            if let Some(host) = of_casts.upgrade() {
                ServiceHandle(host).hear(In::Cast(from, payload));
            }
        })?;
        let (Hosted { service, out, .. }, now) = (&mut *hosted, self.now());
        service.handle(now, In::Cluster(host.0.casts.cluster(own)), out);
        host.flush(hosted, now);
        self.on_announced(move |records| {
            if S::may_concern(records)
                && let Some(host) = of_writes.upgrade()
            {
                ServiceHandle(host).announce(records);
            }
        });
        let running = Running(host.clone());
        self.spawn(move || running.run(own));
        Some(host)
    }

    /// The service of this type that [`Builder::service`](crate::Builder::service) has added.
    #[must_use]
    pub fn service_handle<S: Service>(&self) -> Option<ServiceHandle<S>> {
        self.shared.find_service::<ServiceHandle<S>>().map(|it| (*it).clone())
    }
}

impl<S: Service, C: Callers<S::Event>> ServiceHandle<S, C> {
    /// Gives the service a request, and performs what follows, on this thread.
    pub fn tell(&self, request: S::Request) {
        self.handle(In::Request(request));
    }

    /// Calls the service's own methods, then wakes it and performs what follows. Unlike a request, a call can borrow
    /// its arguments and return a result.
    pub fn call<T>(&self, call: impl FnOnce(&mut Hosted<S, C>, Now) -> T) -> T {
        let (mut hosted, now) = (self.lock(), self.0.clock.now());
        let result = call(&mut hosted, now);
        self.flush(hosted, now);
        result
    }

    /// Repeats a [call](ServiceHandle::call) until it succeeds: after each cast or change of the cluster, and at the
    /// latest at the instant that it has returned. Use it to wait for a peer. Cancel-safe.
    pub async fn retry<T>(
        &self,
        mut call: impl FnMut(&mut Hosted<S, C>, Now) -> Result<T, Instant>,
    ) -> T {
        loop {
            let heard = self.0.heard.notified();
            match self.call(|hosted, now| call(hosted, now).map_err(|at| at.since(now.tick))) {
                Ok(result) => return result,
                // Either way it is time to look again.
                Err(pause) => _ = timeout(pause, heard).await,
            }
        }
    }

    /// Locks the service without waking it. Use it to read, or for a change that gives the service nothing to do.
    pub fn lock(&self) -> MutexGuard<'_, Hosted<S, C>> {
        lock(&self.0.hosted)
    }

    fn handle(&self, input: InOf<S>) {
        self.call(|hosted, now| hosted.service.handle(now, input, &mut hosted.out));
    }

    fn hear(&self, input: InOf<S>) {
        self.handle(input);
        self.0.heard.notify_waiters();
    }

    fn announce(&self, records: &[Entry]) {
        if !self.0.is_listening.load(Ordering::Acquire) {
            return;
        }
        let mut hosted = self.lock();
        let Hosted { service, out, .. } = &mut *hosted;
        if service.take_announced(records, out) || !out.is_empty() {
            self.flush(hosted, self.0.clock.now());
        }
    }

    /// Wakes the service and performs its orders. Casts are sent under the lock, which keeps their order.
    fn flush(&self, mut locked: MutexGuard<'_, Hosted<S, C>>, now: Now) {
        let (Hosted { service, out, callers, armed, node }, host) = (&mut *locked, &*self.0);
        let mut wakers = Vec::new();
        service.wake(now, out);
        // Shards read the flag for every write, so it is written only when it changes.
        let is_listening = service.is_listening();
        if host.is_listening.load(Ordering::Relaxed) != is_listening {
            host.is_listening.store(is_listening, Ordering::Release);
        }
        while let Some(order) = out.pop() {
            match Into::<OutOf<S>>::into(order) {
                Out::Cast(to, payload) => _ = host.casts.send(to, payload),
                Out::Ask(number, command) => self.ask(node, number, command),
                Out::Event(event) => callers.deliver(event, &mut wakers),
                _ => unreachable!("the runtime knows every order of its core"),
            }
        }
        let deadline = service.deadline();
        if deadline.is_some_and(|at| armed.is_none_or(|armed| at < armed)) {
            *armed = deadline;
            host.rearm.notify_one();
        }
        drop(locked);
        wakers.into_iter().for_each(Waker::wake);
    }

    fn ask(&self, node: &WeakHandle<S::App>, number: u64, command: <S::App as App>::Command) {
        let Some(shared) = node.shared.upgrade() else { return };
        let node = Handle { app: node.app.clone(), defined: Arc::clone(&node.defined), shared };
        let host = self.clone();
        node.clone().spawn(move || async move {
            let reply = node.ask(command).await;
            host.handle(In::Reply(number, reply));
        });
    }
}

impl<S: Service, C: Callers<S::Event>> Running<S, C> {
    /// Wakes the service at its deadlines, and tells it of the cluster.
    async fn run(self, own: Seat) {
        let host = &self.0;
        let mut casts = host.0.casts.clone();
        loop {
            host.call(|_, _| ());
            let armed = {
                let mut hosted = host.lock();
                hosted.armed = hosted.service.deadline();
                hosted.armed
            };
            let pause = armed.map(|at| at.since(host.0.clock.now().tick));
            tokio::select! {
                biased;
                () = casts.changed() => host.hear(In::Cluster(casts.cluster(own))),
                () = host.0.rearm.notified() => {}
                () = sleep(pause.unwrap_or_default()), if pause.is_some() => {}
            }
        }
    }
}

impl<S: Service, C: Callers<S::Event>> Drop for Running<S, C> {
    fn drop(&mut self) {
        let mut wakers = Vec::new();
        self.0.lock().callers.stop(&mut wakers);
        wakers.into_iter().for_each(Waker::wake);
    }
}

impl<Event, F: FnMut(Event) + Send + 'static> Callers<Event> for F {
    fn deliver(&mut self, event: Event, _: &mut Vec<Waker>) {
        self(event);
    }
}

impl<S: Service, C> Clone for ServiceHandle<S, C> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<S: Service, C> fmt::Debug for ServiceHandle<S, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ServiceHandle").field(&S::NAME).finish()
    }
}
