//! Six service level objectives for a cluster manager. Each is an upper limit.

use part::slos::Slos;

fn main() {
    part::slos::serve(SLOS)
}

// ANCHOR: slos
// Replace each NAN with the highest value that you accept.
const SLOS: Slos = Slos {
    notice: f64::NAN,
    alarms: f64::NAN,
    back: f64::NAN,
    bytes: f64::NAN,
    growth: f64::NAN,
    balance: f64::NAN,
};
// ANCHOR_END: slos
