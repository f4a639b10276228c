package group

import "slices"

// restoreConsumerGroup implements stagedType.restore. It uses all records, because its first flush
// deletes those that belong to no member.
func restoreConsumerGroup(core *group, records staged) {
	g := newConsumerGroup(core)
	epoch := records.take[storedEpoch](keyEpoch, "")
	targetEpoch := records.take[storedEpoch](keyTargetEpoch, "")
	g.generation = max(epoch.epoch, 0)
	g.inputs = epoch.tagged
	g.changed = max(targetEpoch.tagged, 0)

	currents := make(map[*consumer]storedCurrent)
	for _, id := range records.names(keyMember) {
		stored := records[stagedKey{kind: keyMember, name: id}].decoded.(storedMember)
		if id == "" || g.static[stored.instance] != nil {
			continue
		}
		x := g.restoreMember(id, records.take[storedMember](keyMember, id))
		x.target = records.take[partitionSet](keyTarget, id)
		currents[x] = records.take[storedCurrent](keyCurrent, id)
	}
	for text, p := range g.patterns {
		stored := records.take[storedPattern](keyPattern, text)
		p.topics = stored.topics
		p.resolved = stored.resolved
	}
	g.unsaved = unsaved{stray: records.tombstones(g.name)}
	clear(records)
	g.restorePartitions(currents)

	g.review = ifTargetsChange // the topics may have changed
	if targetEpoch.epoch != epoch.epoch || g.generation == 0 {
		g.review = always // the last flush is incomplete
	}
	g.enterTimed(g.stateOfMembers())
}

// restoreMember adds a stored member with a fresh session, and without partitions.
func (g *consumerGroup) restoreMember(id string, stored storedMember) *consumer {
	x := g.add(id, stored.instance)
	g.setProfile(x, stored.profile)
	g.setSubscription(x, stored.names, stored.regex, nil)
	if p := x.subscription.pattern; p != nil && p.re == nil {
		p.re, _ = compilePattern(p.text) // if it does not compile, the stored matches stay
	}
	g.renewSession(x)
	x.session.restored = true
	x.unsaved = 0
	return x
}

// restorePartitions gives each partition one owner. After an incomplete flush the log can have two.
// The later one wins, because it got the partition only after the other had released it.
func (g *consumerGroup) restorePartitions(currents map[*consumer]storedCurrent) {
	members := g.sorted()
	for _, x := range members {
		for p, since := range currents[x].since {
			if g.isFree(p) || since > g.owners[p].since {
				g.owners[p] = ownership{member: x, since: since}
			}
		}
	}
	for _, x := range members {
		g.restoreProgress(x, currents[x])
	}
}

// restoreProgress gives a member its stored epochs, and those of its stored partitions that it still owns.
func (g *consumerGroup) restoreProgress(x *consumer, stored storedCurrent) {
	owns := func(p partitionID) bool { return g.owners[p].member == x }
	x.epoch = stored.epoch
	x.previous = stored.previous
	x.progress = stored.progress
	x.assigned, _ = stored.assigned.split(owns)
	x.revoking, _ = stored.revoking.split(func(p partitionID) bool { return owns(p) && !x.assigned.has(p) })
	if len(x.assigned)+len(x.revoking) < len(stored.since) { // it has lost some to a later owner
		g.markUnsaved(x, currentRecord)
	}
	switch {
	case len(x.revoking) > 0:
		x.progress = unrevoked
		g.startDeadline(x)
	case g.isUpToDate(x) && !slices.Equal(x.assigned, x.target):
		x.progress = unreleased
	}
}
