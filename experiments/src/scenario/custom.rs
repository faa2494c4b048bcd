//! The adversary that this program adds to every scenario, if it is not `hamlet-lab` itself.

use hamlet_simulator::behaviour::Custom;
use std::sync::OnceLock;

static CUSTOM: OnceLock<Custom> = OnceLock::new();

/// Sets it, before any scenario is read.
pub fn set(adversary: Custom) {
    CUSTOM.get_or_init(|| adversary);
}

pub fn get() -> Option<&'static Custom> {
    CUSTOM.get()
}

pub fn name() -> Option<&'static str> {
    get().map(Custom::name)
}
