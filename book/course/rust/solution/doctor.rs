//! Diagnoses a fault from the nodes' counters: processes first, then clocks, then links.

use std::collections::BTreeSet;

use part::doctor::{Answer, Cause, Diagnosis, Report};

fn main() {
    part::doctor::serve(diagnose)
}

struct Link<'a> {
    from: &'a str,
    to: &'a str,
    sent: f64,
    received: f64,
}

// ANCHOR: doctor
/// Returns `None` for a healthy cluster.
fn diagnose(reports: &[Report]) -> Option<Diagnosis> {
    let links = list_links(reports);
    let find_node = |cause, is_faulty: &dyn Fn(&Report) -> bool| {
        let nodes = vec![reports.iter().find(|it| is_faulty(it))?.name.clone()];
        Some(Diagnosis { cause, nodes })
    };
    find_node(Cause::HostDown, &|it| it.answer == Answer::Silence)
        .or_else(|| find_node(Cause::CrashLoop, &|it| it.starts > 1))
        .or_else(|| find_node(Cause::Exited, &|it| it.answer == Answer::Refused))
        .or_else(|| find_node(Cause::ClockDrift, &|it| (it.clock - 1.0).abs() > 0.1))
        .or_else(|| find_node(Cause::Pauses, &|it| it.late > 500.0))
        .or_else(|| diagnose_dead_links(reports, &links))
        .or_else(|| find_node(Cause::PacketLoss, &|it| is_lossy(&it.name, &links)))
}

/// Pairs the sender's and the receiver's count for each directed link.
fn list_links(reports: &[Report]) -> Vec<Link<'_>> {
    let mut links = Vec::new();
    for from in reports {
        for to in reports.iter().filter(|to| to.name != from.name) {
            links.push(Link {
                from: &from.name,
                to: &to.name,
                sent: from.sent.get(&to.name).copied().unwrap_or(0).into(),
                received: to.received.get(&from.name).copied().unwrap_or(0).into(),
            });
        }
    }
    links
}

/// Classifies the links that delivered nothing by the endpoints that they share.
fn diagnose_dead_links(reports: &[Report], links: &[Link]) -> Option<Diagnosis> {
    let is_dead = |link: &&Link| link.sent > 2.0 && link.received < link.sent / 10.0;
    let dead: Vec<&Link> = links.iter().filter(is_dead).collect();
    let first = dead.first()?;
    let senders: BTreeSet<&str> = dead.iter().map(|link| link.from).collect();
    let receivers: BTreeSet<&str> = dead.iter().map(|link| link.to).collect();
    let (cause, faulty) = match (senders.len(), receivers.len()) {
        (2.., 1) => (Cause::InboundBlocked, receivers),
        (1, 2..) => (Cause::OutboundBlocked, senders),
        (2, _) => (Cause::LinkDown, senders),
        _ => {
            let from_first = dead.iter().filter(|link| link.from == first.from);
            let far: BTreeSet<&str> = from_first.map(|link| link.to).collect();
            let near = &senders - &far;
            let smaller = if near.len() < far.len() { near } else { far };
            (Cause::Partition, smaller)
        }
    };
    let names = reports.iter().map(|report| report.name.clone());
    let nodes = names.filter(|name| faulty.contains(&**name)).collect();
    Some(Diagnosis { cause, nodes })
}

/// Whether a node's links, taken together, lose more than 30 % of their messages.
fn is_lossy(name: &str, links: &[Link]) -> bool {
    let own = || links.iter().filter(|it| it.from == name || it.to == name);
    own().map(|it| it.received).sum::<f64>() < 0.7 * own().map(|it| it.sent).sum::<f64>()
}
// ANCHOR_END: doctor
