//! Six service level objectives for a cluster manager. Each is an upper limit.

use part::slos::Slos;

fn main() {
    part::slos::serve(SLOS)
}

// ANCHOR: slos
const SLOS: Slos = Slos {
    notice: 15.0,
    alarms: 0.0,
    back: 10.0,
    bytes: 500.0,
    growth: 2.0,
    balance: 1.1,
};
// ANCHOR_END: slos
