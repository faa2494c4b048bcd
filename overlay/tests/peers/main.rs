//! Networks of whole peers in virtual time.

mod stream;
mod subscriptions;
mod town;

mod agreement;
mod churn;
mod dealing;
mod delivery;
mod dissolve;
mod endings;
mod epochs;
mod evidence;
mod frames;
mod giving;
mod hostile;
mod join;
mod places;
mod protocol_versions;
mod shortages;
mod silence;
mod split;
mod standstill;
mod starving;
mod uplinks;
mod walks;
mod watchers;
