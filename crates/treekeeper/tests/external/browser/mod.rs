//! The dashboard in a real Chromium: what people see and do, and what others can't make them do.
//!
//! Its servers are in memory, in this process: which ZooKeeper it is makes no difference to a page.

mod attacks;
mod bad_week;
mod demo;
mod driver;
mod hostile;
mod incident;
mod live;
mod orders;
mod pages;
mod promotion;
mod site;
mod status_only;
