// Package backup copies topics, their configurations and the offsets of consumer
// groups out of a cluster, and back into one.
//
// # Layout
//
// A Place holds any number of backups that share their data. Names end in the
// SHA-256 of what they hold, so that every byte of a backup is checked by the name
// that leads to it, from the manifest's own name on.
//
//	data/<topic id>/<partition>/<first offset, 20 digits>-<sha256>.batches
//	backups/<id>/plan-<sha256>.json                       what was to be backed up, up to where
//	backups/<id>/parts/<topic id>-<partition>-<sha256>.json   the objects of a partition
//	backups/<id>/manifest-<sha256>.json                   written last: the backup is complete
//	backups/corrupt-<a file's name, "_" for "/">          that file was corrupt or missing
//	locks/<id or "prune">-<random>                        a running command
//
// An object holds Kafka record batches, back to back, as the cluster has them. The id
// is the time at which the backup began, so that ids sort by age.
//
// format.go has the fields. A part's first object may begin below its start, and its gaps are the offsets that it lacks
// after that. The text of a finding is only for people, and an empty one is withdrawn. A lock has up to 256 zero bytes.
// Each renewal changes its length, and an empty one is released.
//
// Encrypted wraps a Place, so that the rest of the package sees this layout in plain text. Each file is then an age
// file, whose name has the checksum encrypted and ends in .v1.age. One plain file,
// backups/99991231T235959.999Z/manifest-<sha256>.json, names the public key.
//
// # Consistency
//
// The offsets of groups are read first, then where each partition ends. A partition is
// backed up from its log start to that end. So no group has an offset behind the
// end of its partition. In a cluster without transactions, a compacted partition is backed up
// to where it ends when it is read: compaction may have removed a key's record below the first
// end for a later one.
//
// # Transactions
//
// If __transaction_state exists, the topics, offsets and ends are read again as a cut (cut.go):
// all coordinators hold commits back, after finishing those that they had decided. Below the
// ends, a transaction then has its commit marker in all of its partitions or in none. The log is
// copied as it is, and a restore aborts what is open at its end. So a later backup can add the
// marker to the same objects.
//
// Compaction is held back from before the cut until a partition is read (cut_compaction.go).
// Neither hold is durable, and safety rests on comparisons instead: a cut counts only if each
// coordinator has the same term and number of commits after it, and a majority confirms the
// leaders that told the ends. A part is written only if the number of its partition's compactions
// is still that of the cut. Otherwise a new backup begins.
//
// Where no cut is possible, Manifest.Atomicity says why. A manifest has FormatTransactions only
// if an older binary would misread it.
//
// # Increments
//
// A backup goes on behind the objects that the last complete one in the place has of
// the same topic (by id), once the last batch of them is what the cluster has there. One
// that was interrupted goes on behind its own objects in the same way, unless the topic
// was compacted in any backup. Where a topic is compacted everything is read again: what
// compaction removed since, tombstones among it, would come back otherwise. Objects that
// are the same are not written again.
//
// # Gaps
//
// A backup covers the offsets of its plan. Those that the cluster deletes before they are copied are
// in Manifest.Gaps. Older releases raised the partition's start instead, which their plan reveals.
//
// # Corruption
//
// Create trusts an object for its name and length, unless there is a finding about it (findings.go). Whoever
// reads a corrupt file leaves one. Describe also compares all backups with a listing, and Create the last one
// (findings_check.go). Create copies the same batches again, for the new backup (create_repair.go) and then for the
// others (create_repair_earlier.go). Whoever writes the file or verifies it withdraws the finding.
// Only a finding's name and length are read, and it has no directory, so one that root has written cannot lock the
// owner out. Older releases ignore it.
//
// # Pruning
//
// Prune removes a backup's manifest before its data. Create adopts objects that no manifest names,
// so the two must see each other. Each writes first and lists afterwards:
//
//   - Create writes its lock and plan, and waits until no prune has a lock. It waits again after it
//     has written the manifest, and withdraws that if an object is gone. So its own lock only saves work.
//   - Prune writes its lock, and leaves what a running plan could adopt. It starts over if it has not
//     renewed the lock in time, or sees that of another prune.
//
// Older releases ignore locks, and a full volume takes none. So Prune also looks for new plans before
// each batch of deletions, and checks the backups that were completed meanwhile.
//
// # Restore
//
// A partition is filled by its leader's refill (internal/replica/partition): batches keep
// their offsets. Each object is checked as a whole before anything of it is sent.
// Partitions open for producers when all of them are complete.
//
// Before that, it works out the settings that each topic will have on each node (restore_topics.go), and applies the
// rules of package losses to them (restore_threats.go, restore_losses.go). An inherited retention becomes a topic's
// own only where the cluster's default differs, so a cluster that is set up as before gets the topics as they were.
//
// # Omissions
//
// When it has copied the records, Create lists all that the cluster has, and subtracts the backup (create_omissions.go).
// A listing that fails is an omission too, and does not fail the backup.
//
// # Details that the manual leaves out
//
//   - Create resumes an interrupted backup unless that is 12 hours old, or records that it needs are gone. A new
//     backup then reuses its objects. After an interruption, the hold on compaction ends within a minute.
//   - A read error leaves no finding. Create leaves a partition without a leader empty instead of keeping corrupt
//     content. Without write access, Verify has the same exit codes.
//   - Prune checks the machine's clock against the store's or a file server's. On a volume with under 256 MiB free,
//     it keeps no data for interrupted backups. A dry run warns if it may not delete the files in a directory, but
//     cannot check that in a bucket.
//
// # Non-obvious
//
//   - Producer state and leader epochs are not restored. New producer ids start above those in the
//     backup, because a reused id could make a new batch look like a duplicate.
//   - A backup that retention overtakes completes with gaps. Starting over might never end, and failing
//     would stop every backup of a topic that is trimmed all the time.
//   - A command that cannot write its lock still runs, because read-only locations and full volumes
//     must work.
//   - Prune does not give up when a backup runs, or overlapping schedules would free nothing. It keeps
//     an interrupted backup's objects for a day while there is room, or a first backup that needs
//     several runs would never finish.
//   - --keep-within counts from the present. Counting from the newest backup would keep data too long
//     when backups pause.
//   - A location has one key, because a second recipient could decrypt but not authenticate.
//   - The command requests the security state from every node as a superuser. So each node audits the
//     export, and none can fetch the CA's key from another by that route.
package backup
