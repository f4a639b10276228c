package cluster

// interrupted is the reason of operations that a restore ends.
const interrupted = "the metadata was restored from the nodes before the operation finished: check the current state and submit it again"

// settings are the keys that say what operators want: the highest level, the newest view's wishes,
// brokers' and groups' configurations and switch, and wishes that a view of another history adds, for a node that
// was decommissioned shall not be filled again. Operations that ended stay to be
// read. Others fail, because nobody knows what was done of them since, unless
// they are in an etcd that nothing is wrong with.
func (r *restorer) settings(out map[string][]byte) error {
	base := r.views[0]
	for i, highest := 0, -1; i < len(r.views); i++ {
		if w := r.views[i]; w.v.Level.ModRevision > 0 && w.v.Level.Level > highest {
			highest, out["level"] = w.v.Level.Level, w.pic.items["level"].sensible()
		}
	}
	for rel, it := range base.pic.items {
		switch k := parseKey(rel); {
		case k.restore == restoreNewest:
			out[rel] = it.value
		case k.restore == restoreLastValid:
			r.access(out, rel, it)
		case k.kind == kindOp:
			value, err := r.operation(rel, it.value)
			if err != nil {
				return err
			}
			out[rel] = value
		}
	}
	for _, w := range r.views[1:] {
		for rel, it := range w.pic.items {
			if _, known := out[rel]; known || parseKey(rel).kind != kindWish || r.follows(w) {
				continue
			}
			r.differ("%s (%s) is known to %s, whose history differs: it is kept", rel, it.value, w.who())
			out[rel] = it.value
		}
	}
	return nil
}

// access restores a user, an ACL or a quota of the newest view alone, so that nothing revoked returns.
func (r *restorer) access(out map[string][]byte, rel string, it item) {
	if string(it.value) == withheld {
		it = r.verifiers(rel, it)
	}
	switch {
	case string(it.value) == withheld:
		r.differ("%s is left out: only a superuser or --data-dir gets its verifiers; create the user again", rel)
	case it.good != nil:
		out[rel] = it.good
	default:
		out[rel] = it.value
	}
}

// verifiers looks for the same write of a withheld user in the other views and in etcd. Without
// one it returns it.
func (r *restorer) verifiers(rel string, it item) item {
	var copies []item
	for _, w := range r.views {
		if w.pic.etcdID == r.views[0].pic.etcdID {
			copies = append(copies, w.pic.items[rel])
		}
	}
	if r.plan.Foreign == "" {
		copies = append(copies, r.etcd.items[rel])
	}
	for _, c := range copies {
		if c.createRevision == it.createRevision && c.modRevision == it.modRevision && string(c.value) != withheld {
			return c
		}
	}
	return it
}

// operation is what becomes of one.
func (r *restorer) operation(rel string, value []byte) ([]byte, error) {
	op, err := decode(value, (*Op).check)
	if err != nil || op.State.Final() || r.plan.Well {
		return value, nil
	}
	r.differ("%s (%s) was unfinished and is marked as failed", rel, op.Kind)
	op.State, op.Reason = OpFailed, interrupted
	if op.Progress != nil {
		p := *op.Progress
		p.EstimateSeconds = 0
		op.Progress = &p
	}
	return Encode(op)
}
