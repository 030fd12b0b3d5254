//! The type of chapter 11, and the line by which the course reads the objectives.

use crate::lines::{line, read};

// ANCHOR: type
#[derive(Clone, Copy, Debug)]
pub struct Slos {
    /// Detection time: seconds until all of 20 nodes have learned of a crash.
    pub notice: f64,
    /// False positives: live nodes declared down in one minute with 10 % message loss.
    pub alarms: f64,
    /// Recovery time: seconds until a node that paused for 12 s is marked up everywhere.
    pub back: f64,
    /// Traffic: bytes per second that a node sends in a cluster of 64.
    pub bytes: f64,
    /// Scalability: that traffic divided by the traffic in a cluster of 8.
    pub growth: f64,
    /// Imbalance: the data on the fullest of 20 nodes, divided by the mean.
    pub balance: f64,
}
// ANCHOR_END: type

/// Responds to each call with the objective that it names, until the input ends.
pub fn serve(slos: Slos) -> ! {
    loop {
        let limit = match read().join(" ").as_str() {
            "call slo notice" => slos.notice,
            "call slo alarms" => slos.alarms,
            "call slo back" => slos.back,
            "call slo bytes" => slos.bytes,
            "call slo growth" => slos.growth,
            "call slo balance" => slos.balance,
            other => panic!("unknown call: {other:?}"),
        };
        print!("{}", line(&["return"], &[limit.to_string()]));
    }
}
