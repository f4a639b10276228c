// Package controller is the work of the elected node: it turns operators' requests and the state of
// the nodes into placements of raft groups and assignments of partitions.
//
// # Plan
//
// Plan is a pure function from a view and a few facts (the time, since when nodes are down) to
// changes. It indexes the view as a world, with all raft groups and the partitions of the topics that may need
// work (see index), and runs these planners in order. At most one of them changes any one raft group.
//
//   - remove deletes the keys that a tombstone names. An assignment whose topic is merely missing stays.
//   - followSplits assigns partitions to their new shard, and then ends the split.
//   - retireAbandoned writes a tombstone for each empty shard that has lost its majority for good.
//   - reincarnate replaces the replicas of a node that returned with an empty disk by new ones on that
//     node, if the others are a majority. The new id keeps old votes from counting. It also replaces
//     replicas that their node has removed: a raft group with a leader has a majority without those.
//   - operate runs the operations in ops/. A drain or decommission becomes a desired node state in
//     config/nodes/, which outlives it. A move or transfer becomes a placement. An operation that would
//     cost a raft group its leader or its majority is refused with the reason.
//   - place assigns new partitions, to shards if Options.ShardsPerNode allows it. It takes nodes by
//     node.rank: ready, drained, full, down. Within a rank it spreads replicas
//     over racks, then over nodes by count and by bytes, and evens out the preferred leaders. Nodes that
//     the topic's creator has chosen are used once all of them are registered.
//   - retireShards writes a tombstone for each empty shard.
//   - followPauses takes back or redirects the moves that their nodes have paused for lack of room.
//   - evacuate moves replicas off nodes that are decommissioned, or down for longer than RebuildDelay.
//   - splitLarge splits shards that exceed their limits. Operations and the balancer also split.
//   - enlarge, followSize and raiseProvisional adjust replication factors. raiseRecovered adds what a recovery could not.
//   - followShards updates the copy of a shard's placement in its partitions' assignments.
//   - reportShortage says how much space is missing for the replicas that are due.
//   - balance evens out racks, topics, partitions and bytes, and balanceLeaders the preferred leaders.
//
// Whatever cannot be done is reported as a Blocked change, once per reason.
//
// # Shards
//
// A node begins with one shard, or with four where racks differ in size, so that the nodes fill evenly. A
// shard has up to 1,024 partitions. A new partition goes to the node that leads the fewest partitions of
// its topic, and joins that node's emptiest shard. A shard that can apply no entries gets none. A majority
// of the replicas must be on running nodes, and room on a node that is down does not count.
//
// Apart from operations, a shard is split when:
//
//   - it exceeds 32 GiB, or its snapshot 4 MiB, which is about 20,000 producers;
//   - one of its partitions receives 16 MiB/s for a minute;
//   - applying its entries takes half of ten seconds, and its leader has more cores than shards that receive
//     1 MiB/s. A node that lacks cores or disk bandwidth gains nothing from a split, and gets none;
//   - a full entry of writes to several partitions waits for earlier entries half of the time, for 30 s, while the shard
//     commits 4 MiB/s and its leader leads fewer than four shards that receive 1 MiB/s. The same exception applies;
//   - no whole shard is small enough to spread a topic, to balance the nodes, or to fit on the node that must take it.
//
// The balancer merges shards up to 256 partitions and 8 GiB. It skips those that receive 1 MiB/s, have a
// snapshot of 1 MiB, or were recovered.
//
// # Topics
//
// spreadTopics evens out three kinds of share. An earlier one outweighs the later ones, and all outweigh the nodes' totals:
//
//  1. the preferred leaders of each topic with records, exactly;
//  2. the preferred leaders of all partitions in shards together, within a tenth;
//  3. the replicas of each topic with records, within a tenth or one replica. They are exact if one partition has a
//     tenth of a node's bytes.
//
// A share's cost is the sum of the squares by which the nodes miss that. Each change of the spreader lowers the costs,
// and the rest of the balancer never raises them (keepsSpread). A split takes just the partitions whose move would lower
// them, so the next plan moves the new shard. That is why the balancer comes to an end.
//
// Partitions that get another leader go to the nodes of a shard that this leader already has. That can copy more replicas
// than the change needs, but a merge then leaves one shard. levelFollowers evens out the followers of those shards as a
// whole. If each node leads one shard and follows as many as the others, even leaders give nearly even replicas.
// Shards that are too large for a merge take the way with the fewest copies.
//
// The index remembers how far each topic is from even. A plan counts the partitions of a topic only if it is uneven, if it
// has changed, or if the nodes have.
//
// # When the balancer waits
//
// It waits a minute after a topic is created or deleted, and five minutes after a node goes down. Balancing
// of topics, bytes and leaders waits until that node is back or holds no replicas. For a day it moves nothing to a
// node from which an operator took three quarters of the replicas, and at least two.
//
// # Settled raft groups
//
// A raft group is settled when its leader's status says that it has seen the placement and has exactly
// those replicas. Until then Placement.Former are the voters. An unsettled raft group is changed
// again only if its move is cancelled, or a new replica is lost before it has caught up.
//
// Options.Moves limits the new replicas that are catching up in the whole cluster. Operators' moves
// come first, then repairs, evacuations and the balancer. A move of more replicas than that waits
// until nothing else moves. While a move waits, only repairs may take the slots that become free.
// A paused move takes no slot. Every move passes the rule for room in room.go, and the majority
// check in world.unsafe.
//
// # Run
//
// Run is one term as controller. It plans, writes the changes in fenced transactions, waits until the
// view has them, and repeats. It starts once the view shows this node as elected, and so has all that
// earlier controllers wrote. Each term counts the nodes' downtime from zero.
//
// # Non-obvious
//
//   - Plan starts above every replica id that it sees, in case the counter in etcd was set back.
//   - Each change names the revisions that it is based on. A stale view costs a round (ErrConflict),
//     and decides nothing.
//   - An invalid assignment or operation (View.Broken) is never treated as a missing one.
//   - reincarnate counts a new, possibly empty replica as healthy. That is safe because the leader needs
//     a majority of the old configuration to remove a replica.
//   - A desired node state is written before its operation. If a running operation has none, an operator
//     has deleted it.
//   - The balancer leaves a raft group alone while the key of an operator's move or transfer exists
//     (OpLife after its end), and while it is on the nodes that the topic's creator has chosen.
//   - Former is not cleared when a raft group has settled, which saves a write.
//   - A cancelled move, or one whose new replica is lost, returns to the former replica ids only while a
//     new replica is lagging. With a stale status that can be too late: the node has removed the former
//     replica and refuses to open it, and reincarnate replaces it.
//   - An empty shard is deleted only when its leader reports no partitions too. One that has lost its
//     majority for good is deleted if every placed partition has an assignment and none names it.
//   - Assignments keep a copy of their shard's placement for etcdctl scripts and older nodes. Nodes act
//     only on the shard's key, so a stale copy is harmless.
//   - A merge needs sources with the same nodes and preferred leader, all replicas in sync and no full
//     disk, because a seal cannot be undone. It changes no node's load, so the balancer does not undo
//     it. Each seal carries the whole plan, so the other sources follow without etcd.
//   - During an outage the balancer moves only raft groups with all replicas in sync. The missing node
//     counts in the average that no move may pass. Bytes and preferred leaders have no such bound, so
//     they wait.
//   - Nodes treat a topic's key that an operator has put as invalid until the controller completes it,
//     so that needs no new format. A name that has assignments never gets a new id.
//   - A plan visits all raft groups, so Run rests ten times as long as it took, up to a second, or until a topic changes.
//   - A planner that looks at partitions for a new reason needs that reason in world.atRest and index.openChanged.
//
// # One shard for each node
//
// ADR 73 has the decision. One shard gets all of its leader's new partitions, so its followers are chosen by the open
// shards that they follow, and only then by their replicas. That cannot fill racks of different sizes evenly, so such
// clusters keep four shards for each node. Opening shards on the emptiest nodes instead put all of a new topic on a
// node that was just added.
//
// Two other ways were measured, and not taken:
//
//   - Four shards on one connection need a quarter to a third fewer writes than on two, but only 5% less CPU.
//   - GOMAXPROCS=1 saves a third of the context switches, because Go then wakes no idle thread for each goroutine that
//     becomes ready. It saves under 10% of the CPU, and the whole node waits for each fsync until the runtime hands its
//     processor on.
package controller
