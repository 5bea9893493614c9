//! Keeps workloads available while hosts are drained, restarted or rebooted.
//!
//! **What launchpad has stopped must work again before it stops more of it.** No forecast can tell
//! which change breaks a workload, so launchpad observes the first host, and changes the others only
//! afterwards. Only `edit` writes to a service, and nothing to a controller. The decisions need no I/O, but most of
//! them change the `Ledger`, whose module lists the order of calls. These are the main ones:
//!
//! 1. Before a node goes down, `Entry::before_downtime` says what is *recorded*: each workload with a
//!    ready replica there. Its history is judged only once, because the damage of one run would
//!    otherwise look normal to the next. The record is a label of the node, so it outlives the run.
//! 2. `Ledger::observe` stores the failures in each observation with the nodes on which they occur.
//! 3. `Ledger::judge` closes the entries that are back. It asks the pure `Case::verdict`, which
//!    serves the plan, admission, every wait and `status`, whichever run has written the entry.
//! 4. `Ledger::admit` says whether the next node may go down, and if so, reserves its turn.
//!
//! For example, `web` has a replica on each of w1, w2 and w3, and a new setting breaks it. The run
//! records "3 ready" on w1, and restarts w1. The new tasks there fail, so the swarm moves the replica
//! to w2. `web` is complete again, but its failures are in the record of w1: it counts as down, and
//! neither this run nor its repetition restarts w2. Reverting the setting is another change of w1.
//! Nothing holds that change back, and it clears the failures.
//!
//! **A false stop is a defect, too.** If w1 also had the only replica of `db`, `web` may just have missed
//! its database. Its failures are then *inconclusive*, and the run continues with w2 while w3 is a *safe
//! place*. A replica that stays ready on w2 *proves* the change; one that fails there stops the run. If
//! all replicas have gathered on one node, its drain first moves only one of them, the *canary*. Add
//! a rule only for a harm that you have reproduced, and check it with the trial `loops/dependencies.rs`.
//!
//! A module imports only modules that are listed above it; a test enforces this.
//!
//! | module | contents |
//! |---|---|
//! | `text` | lists of workloads in messages |
//! | `ids` | the identifiers of nodes and workloads |
//! | `pin` | the marks of a pin |
//! | `service_spec`, `model` | the specification of a service; replicas, in one form for all kinds of workload |
//! | `read` | queries the swarm, Kubernetes and the engines |
//! | `edit` | writes to a service |
//! | `decide` | records, verdicts and admission, without I/O |
//! | `wait` | accompanies the steps of a run, and stores the records |
//! | `stops` | gives tasks their grace periods, and starts what no restart policy brings back |
//! | `bystanders` | notices a service that dies on another node |
//! | `outages` | tells a dead service from one that is being deployed |
//! | `shortages` | what `status` needs |

pub(crate) mod bystanders;
pub(crate) mod decide;
pub(crate) mod edit;
pub(crate) mod ids;
pub(crate) mod model;
pub(crate) mod outages;
pub(crate) mod pin;
pub(crate) mod read;
pub(crate) mod service_spec;
pub(crate) mod shortages;
pub(crate) mod stops;
pub(crate) mod text;
pub(crate) mod wait;

pub(crate) use self::decide::record::{has_open_record, has_unfinished_command};
pub use self::wait::conclusion::unfinished_notice;
