//! Runs tasks on one thread in the order of the queue: no clock, no parallelism.
//!
//! A task is polled when something that it may wait for has happened; it checks itself whether it can
//! continue.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Wake, Waker};

use super::{Due, Inner, World};
use crate::time::{MILLISECOND, Micros};

/// A task: a process of the simulated world, one at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TaskId(pub(super) usize);

pub(super) type Task = Pin<Box<dyn Future<Output = ()>>>;

/// What the world knows of a task.
#[derive(Clone, Debug, Default)]
pub(super) struct Life {
    /// Its name in the trace.
    pub name: String,
    /// It does nothing before this moment: SIGSTOP, a paused machine.
    pub paused_until: Micros,
    /// It dies at its next gap.
    pub is_crashed: bool,
    pub is_over: bool,
    /// How far the clock of its machine is ahead of the servers' clock.
    pub skew_seconds: i64,
}

/// Drives a world to its end.
pub struct Executor {
    world: World,
    tasks: Vec<Option<(Task, Waker)>>,
    woken: Woken,
    steps: u64,
}

/// The tasks whose wakers were called.
#[derive(Clone, Default)]
struct Woken(Arc<Mutex<Vec<TaskId>>>);

struct TaskWaker(TaskId, Woken);

impl Woken {
    fn take(&self) -> Vec<TaskId> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        let mut woken = self.1.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !woken.contains(&self.0) {
            woken.push(self.0);
        }
    }
}

/// Events of a run; more mean that something never ends.
const STEPS_MAX: u64 = 2_000_000;

impl Executor {
    /// Returns a driver without tasks.
    pub fn new(world: World) -> Executor {
        Executor {
            world,
            tasks: Vec::new(),
            woken: Woken::default(),
            steps: 0,
        }
    }

    /// Runs until `main` has ended or a violation was found; tasks that `main` spawned run alongside.
    pub fn run(&mut self, main: impl Future<Output = ()> + 'static) {
        let main = self.world.spawn("main", main);
        loop {
            let spawned = self.world.with(|inner| std::mem::take(&mut inner.spawned));
            for task in spawned {
                let waker = Arc::new(TaskWaker(TaskId(self.tasks.len()), self.woken.clone()));
                self.tasks.push(Some((task, waker.into())));
            }
            let Some(due) = self.world.with(Inner::next_due) else {
                return;
            };
            if let Some(task) = self.world.with(|inner| inner.happen(due)) {
                // An alarm has woken this very task.
                self.woken.take();
                self.poll(task);
                self.world
                    .with(|inner| self.woken.take().into_iter().for_each(|task| inner.wake(task)));
            }
            self.steps += 1;
            let steps = self.steps;
            let is_over = self.world.with(|inner| {
                if steps > STEPS_MAX {
                    inner.ensemble.checker.endless();
                }
                inner.tasks[main.0].is_over || inner.violation().is_some()
            });
            if is_over {
                return;
            }
        }
    }

    fn poll(&mut self, task: TaskId) {
        let Some(Some((future, waker))) = self.tasks.get_mut(task.0) else {
            return;
        };
        self.world.with(|inner| inner.current = task);
        let mut context = Context::from_waker(waker);
        if future.as_mut().poll(&mut context).is_ready() {
            self.tasks[task.0] = None;
            self.world.with(|inner| inner.tasks[task.0].is_over = true);
            return;
        }
        // Such a task would never be woken again, while the others keep the run going.
        self.world.with(|inner| {
            let life = &inner.tasks[task.0];
            assert!(!life.is_crashed, "{} crashed outside of `crashable`", life.name);
        });
    }
}

impl World {
    /// Starts a task.
    pub fn spawn(&self, name: &str, future: impl Future<Output = ()> + 'static) -> TaskId {
        self.with(|inner| {
            let id = TaskId(inner.tasks.len());
            let skew_seconds = inner.draw_skew();
            inner.tasks.push(Life {
                skew_seconds,
                name: name.to_owned(),
                ..Life::default()
            });
            inner.spawned.push(Box::pin(future));
            inner.after(0, Due::Wake(id));
            id
        })
    }

    /// Runs `future` as a process that may crash; `None` if it did: the future was dropped at that point.
    pub fn crashable<F: Future>(&self, future: F) -> Crashable<F> {
        Crashable {
            world: self.clone(),
            future: Some(Box::pin(future)),
        }
    }

    /// Waits until these tasks have ended.
    pub async fn join(&self, tasks: &[TaskId]) {
        while !self.with(|inner| tasks.iter().all(|task| inner.tasks[task.0].is_over)) {
            self.sleep(100 * MILLISECOND).await;
        }
    }
}

impl Inner {
    fn next_due(&mut self) -> Option<Due> {
        let ((moment, _), due) = self.queue.pop_first()?;
        self.now = moment;
        Some(due)
    }

    pub(super) fn wake(&mut self, task: TaskId) {
        self.after(0, Due::Wake(task));
    }

    /// Returns the task to poll; `None` for a paused task, which is woken later.
    pub(super) fn woken(&mut self, task: TaskId) -> Option<TaskId> {
        let until = self.tasks[task.0].paused_until;
        if until > self.now {
            self.after(until - self.now, Due::Wake(task));
            return None;
        }
        Some(task)
    }
}

/// Waits until a moment.
pub struct Sleep {
    world: World,
    until: Micros,
    is_queued: bool,
}

impl Sleep {
    pub(super) fn new(world: World, until: Micros) -> Sleep {
        Sleep {
            world,
            until,
            is_queued: false,
        }
    }
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let until = self.until;
        let (now, current) = self.world.with(|inner| (inner.now, inner.current));
        if now >= until {
            return Poll::Ready(());
        }
        if !self.is_queued {
            self.is_queued = true;
            self.world
                .with(|inner| inner.after(until - now, Due::Alarm(current, context.waker().clone())));
        }
        Poll::Pending
    }
}

/// A process that may crash.
pub struct Crashable<F> {
    world: World,
    future: Option<Pin<Box<F>>>,
}

impl<F: Future> Future for Crashable<F> {
    type Output = Option<F::Output>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<F::Output>> {
        if let Some(future) = self.future.as_mut()
            && let Poll::Ready(output) = future.as_mut().poll(context)
        {
            self.future = None;
            return Poll::Ready(Some(output));
        }
        let crashed = self.world.with(|inner| {
            let current = inner.current;
            std::mem::take(&mut inner.tasks[current.0].is_crashed)
        });
        if crashed {
            self.future = None;
            return Poll::Ready(None);
        }
        Poll::Pending
    }
}
