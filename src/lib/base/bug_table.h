/* The planted bugs: X(name, what goes wrong). See bug.h. */

/* raft */
X(vote_before_durable, "a vote leaves before it is on the disk")
X(vote_twice, "a member gives its vote to whoever asks last")
X(leads_before_durable, "others' votes make a leader whose own term is not yet on the disk")
X(votes_without_commit,
  "a vote does not tell what is committed: a removal that one member alone has not heard of "
  "strands the rest")
X(torn_changes_uncommitted, "after a torn append a member campaigns with voters two changes old")
X(vote_for_short_log, "a vote is given to a candidate whose log is behind")
X(rollback_votes, "the vote of a member that was rolled back counts towards a majority")
X(promotion_all_voters, "two voters commit although one of them was rolled back")
X(rollback_leads_on, "a leader goes on although a follower has more of its term")
X(rollback_forgotten, "a restart makes a member forget that it was rolled back")
X(append_over_conflict, "a follower keeps its own entry where the leader has another")
X(commit_old_term, "a leader counts acknowledgements of entries of older terms")
X(commit_beyond_match, "a heartbeat tells a follower of a commit that it may not hold")
X(acknowledge_before_durable, "an append is acknowledged before it is on the disk")
X(stale_completion, "a completion of entries that were replaced meanwhile is accepted")
X(read_before_term_commit, "a barrier is answered before the leader's term has committed anything")
X(read_unconfirmed, "a leader answers barriers without asking whether it still leads")
X(read_round_reused, "every round of barriers goes by the same id")
X(late_answer_ignored, "an answer to a question that was asked again meanwhile does not count")

/* failover */
X(haste_skips_pre_vote, "a member that misses its leader asks for votes without a pre-vote")
X(haste_without_pre_vote, "a member with --pre-vote=false hastens its election too")
X(silence_counts_as_gone, "a broken connection hastens an election as a refused one does")
X(link_handover_unpaced, "leadership moves for a bad link as often as one is seen")
X(link_handover_unprobed, "a follower asks to lead for a cut link though it reaches no quorum")

/* replacing a lost member */
X(replace_keeps_id, "a member that has lost its log comes back under its old ID")
X(replace_without_call, "a claim is believed although another process has the member's URLs")
X(replace_connected, "a member is replaced while it is connected")
X(replace_uncertified, "with authentication on, a claim needs no peer certificate")
X(replace_removed, "a member that an operator has removed has itself added again")
X(replace_without_place, "a member is removed although no learner can be added for it")
X(replace_founds, "an empty member founds the cluster while another founder is silent")
X(replace_forgets_mark, "a replacement is not resumed after a crash")
X(replace_deletes, "the files of a replaced member are deleted")
X(replace_together, "members with damaged logs stop to be replaced whatever the others report")
X(replace_unpaced, "a member has itself replaced more than once an hour")

/* changes of members */
X(change_before_commit, "a change of members counts once it is proposed, and stays if it is lost")
X(change_unflushed, "the store's frames keep the members of before a change")
X(change_commit_unsynced, "that a change of members is committed is not made durable at once")
X(two_changes_at_once, "a change of members is taken while another is not applied yet")
X(new_leader_changes, "a new leader forgets that its log may hold a change that is not applied")
X(learner_unready, "a learner is promoted though it lacks much of the log")
X(learner_counts, "a learner counts as a voter for commits")
X(learner_confirms_reads, "a learner's answer counts towards the quorum of a read")
X(slow_learner_asks, "a learner asks for its promotion however long its barriers take")
X(replica_promoted, "a read replica is promoted like any learner")
X(unreported_promoted, "a learner is promoted before it has reported whether it is a read replica")
X(member_never_called,
  "a change of members is reported in the pass that applies it alone: a long request behind it "
  "keeps "
  "the view back, and nobody connects to the new member")
X(removed_counts, "raft goes on counting a member that was removed")

/* states that are received */
X(snapshot_acknowledged_early, "a state is acknowledged before the log has a record of it")
X(snapshot_recorded_early, "the log has a record of a state that is not staged yet")
X(snapshot_unstaged, "the name of a staged store is not made durable")
X(snapshot_file_shared, "a state arrives in the file that a worker still writes another one to")
X(snapshot_index_ahead, "the state that is sent lacks the entry that it names")
X(snapshot_taken_twice, "a second copy of a state replaces the one that is being installed")
X(install_loses_leases, "a received state comes without leases")
X(install_loses_alarms, "a received state comes without alarms")
X(install_loses_removed, "a received state does not know who was removed")
X(install_loses_learners, "raft does not know the learners of a received state")

/* restores */
X(restored_store_meets_old_log, "a restored store starts beside the log of the cluster before it")
X(origins_not_compared, "members that were restored from different snapshots take each other in")
X(histories_not_compared,
  "members that were emptied or rolled back overwrite the data of the others")
X(restored_log_from_one, "the members' entries that etcd's restore writes pass for all of history")

/* the write-ahead log */
X(log_not_synced, "the write-ahead log is written and not synced")
X(log_torn_accepted, "a record whose checksum is wrong is replayed")
X(log_tail_left, "what a torn write has left stays behind the log's end")
X(lost_write_unreported,
  "that written bytes are lost is shown by a wait between two syncs, and ignored")
X(failed_sync_ignored, "a sync of the log that failed counts as done")
X(log_mark_unsynced, "a mark vouches for records that were not yet synced")
X(log_segment_name_unsynced, "the name of a new segment is not made durable")
X(log_spare_not_zeroed, "a recycled segment keeps what it held")
X(log_released_early, "the log is let go of before the store holds what was in it")
X(log_state_dropped, "a hard state that comes without entries is never written")

/* the store */
X(frame_ahead_of_log, "what the log has not yet synced is applied and stored")
X(frame_index_ahead, "a frame names an entry whose changes are not in it")
X(frame_index_behind, "a frame holds changes of an entry behind the one that it names")
X(core_spins_in_flush, "the core does not sleep while a flush waits for the disk")
X(sync_claimed, "a flush counts as durable when it is written")
X(tombstone_cleaned_early, "a deletion is cleaned away while an older checkpoint lacks it")
X(dead_bits_not_saved, "cleaning drops what superseded a change, and nothing on the disk says so")
X(checkpoint_in_a_cleaning,
  "a checkpoint counts marks as stored that the segment file made meanwhile lacks")
X(sweep_before_sync, "a compaction marks changes dead that it does not find durable itself")
X(tombstone_at_compaction_dropped, "the tombstones of the compacted revision go at once")
X(sweep_ignores_pins, "a compaction takes what a pinned reader still needs")
X(misdirected_record_accepted, "a record is not asked whether it is the one that was looked for")
X(revision_from_compaction, "after a crash in a compaction the revision is the compaction's")
X(compaction_forgotten, "a compaction that had not finished is not known after a start")
X(checkpoint_without_leases, "a start from a checkpoint knows of no leases in it")
X(checkpoint_without_alarms, "a start from a checkpoint knows of no alarms in it")
X(checkpoint_ahead_of_removals,
  "a checkpoint lacks what a change removed that the log does not have yet")
X(checkpoint_ahead_of_log, "a checkpoint is written ahead of the synced revision log")

/* apply */
X(half_entry_published, "a read sees half of an entry that several passes apply")
X(txn_reads_its_end, "a range in a transaction sees what comes after it")
X(prev_kv_after_put, "the previous value is the new one")
X(compare_at_published, "compares of a transaction look at what was published last")
X(txn_lease_unchecked, "a transaction puts a key under a lease that is not there")
X(alarm_not_replicated, "a put is refused by what this member knows of its own store")
X(delete_range_inclusive, "a deletion takes the range's end along")
X(held_without_end, "what waits while a leader hands over is proposed however late that ends")
X(proposal_sent_twice, "a proposal that is slow is proposed again")

/* the fate of a call */
X(sent_write_declined, "a write is declined although raft has it")
X(abandoned_write_sent, "a write is sent although its caller has given up")
X(repeated_too_early, "a write is sent again as soon as another member leads")
X(named_term_ignored, "a forwarded write is taken by a member that does not lead its term")
X(repeated_without_promise, "a write is sent again although its receiver may have passed it on")
X(hung_member_serves, "a follower takes calls although its disk has long stopped answering")

/* starts */
X(directory_name_unsynced, "the name of a new directory is not made durable")
X(forces_again, "a member that was started by force forces again when it installs a snapshot")

/* the scrub, repairs and the quota */
X(scrub_skips_values, "the scrub checks the headers of records, and not their values")
X(scrub_skips_rows, "the scrub leaves out the files of rows")
X(damaged_leader_stays, "a leader with a damaged store does not hand over")
X(damage_ends_member, "a member that needs damaged bytes ends, although a new store could come")
X(damaged_store_reopened, "a damaged store must be opened before its successor is installed")
X(damaged_log_keeps_id, "a member whose log is damaged asks for a new store")
X(evidence_removed, "a damaged store is deleted when it is replaced")
X(repairs_in_a_loop, "a member repairs itself again within the hour")
X(kept_history_compacted, "a compaction for the quota spares no history")
X(young_samples_trusted, "a leader compacts for the quota before it knows what is old enough")

/* leases */
X(lease_expires_in_pause, "a leader that was paused revokes without asking whether it leads")
X(lease_revoke_forwarded, "who led before goes on to end leases, by way of the new leader")
X(lease_not_extended, "a new leader ends leases at once that the old one had extended")
X(lease_kept_unapplied, "a new leader extends leases whose end it has not applied yet")
X(clock_before_requests, "a pass takes requests that have arrived after it read the clock")
X(lease_keys_survive, "a revoke leaves the keys of its lease")
X(lease_attach_lost, "a key put under another lease stays with the first")

/* watches */
X(watch_arrives_early, "a watcher becomes live one change too early")
X(watch_compacted_revision_lost, "a watch from just the compacted revision is ended as compacted")
X(watch_event_twice, "live watchers are sent the last change again")
X(watch_progress_ahead, "progress is sent to a stream that has watchers behind")
X(watch_starved_loses, "who waits for its stream goes on one revision too late")
X(watch_back_in_time, "a member that is behind tells a resumed watch what it has seen")
X(watch_prev_kv_below_floor, "a previous value is sent though it is compacted")
X(watch_filter_ignored, "what was filtered out is sent")
X(auth_check_left_out, "a deletion is applied without a look at its author's permissions")
X(auth_old_view, "an entry is judged by the permissions of the view that was published last")
X(token_outlives_user, "a token stays valid when its user is deleted or gets a new password")
