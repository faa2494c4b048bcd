//! The deadline of FedAvg: its server averages the models that are back in time, and does not wait for stragglers.

use super::Arena;

impl Arena {
    /// Keeps those of the `clients`, which have been sent the server's model, whose upload will end in time and in their session.
    pub(super) fn drop_stragglers(&mut self, clients: &mut Vec<u32>, upload_bytes: u64) {
        let Some(clock) = &self.options.clock else {
            return;
        };
        let (Some(deadline_s), Some(download)) = (clock.deadline_s, self.transfers.first()) else {
            return;
        };
        let (server, began_s) = (self.server(), self.beginning());
        let downloads_s = clock.transfer_s(server, download.bytes * self.transfers.len() as u64);
        // All that a client needs but the time of its upload.
        let before_s = |client: u32| {
            let delays_s = clock.delay_s(server, client) + clock.delay_s(client, server);
            downloads_s.max(clock.transfer_s(client, download.bytes))
                + clock.work_s[client as usize]
                + delays_s
        };
        let is_in_time = |client: &u32| {
            let takes_s = before_s(*client) + clock.transfer_s(*client, upload_bytes);
            let trace = self.options.availability.as_ref();
            takes_s <= deadline_s
                && trace.is_none_or(|it| it.after(*client, began_s, takes_s) <= began_s + takes_s)
        };
        let mut kept: Vec<u32> = clients.iter().copied().filter(is_in_time).collect();
        // Uploads share the server's line, which takes those of the fastest clients.
        kept.sort_by(|a, b| before_s(*a).total_cmp(&before_s(*b)));
        let fit = (1..).zip(&kept).take_while(|(count, client)| {
            before_s(**client) + clock.transfer_s(server, count * upload_bytes) <= deadline_s
        });
        kept.truncate(fit.count());
        kept.sort_unstable();
        self.time.late += (clients.len() - kept.len()) as u64;
        clients.retain(|client| kept.binary_search(client).is_ok());
    }

    /// Whether a client that the server has chosen in this round has not answered.
    pub(super) fn lacks_a_client(&self) -> bool {
        let (all, server) = (self.transfers.iter(), self.server());
        let answers = all.clone().filter(|one| one.to == server && one.arrives);
        answers.count() < all.filter(|one| one.from == server).count()
    }
}
