package httpapi

import (
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/security/auth"
)

const hiddenName = health.Hidden

var nameInText = regexp.MustCompile(`[A-Za-z0-9._-]*[A-Za-z0-9_-]`)

// describer returns whether a request's caller may describe a resource.
func describer(r *http.Request, opts Options) func(auth.Resource) bool {
	caller, gate := auth.CallerOf(r.Context()), opts.Access.Gate
	return func(of auth.Resource) bool { return gate.Super(&caller) || gate.Permits(&caller, auth.Describe, of) }
}

// visibleMirror leaves out the topics and groups that a caller may not describe, also where a message
// names them. The totals still include them. It does not change the slices of all.
func visibleMirror(all report.Mirror, may func(auth.Resource) bool) report.Mirror {
	m, hidden, groups := all, make(map[string]bool), make(map[string]bool)
	m.Topics, m.Groups, m.Findings, m.Patterns, m.Waiting = []report.Topic{}, []report.Group{}, []report.Finding{}, []string{}, nil
	for _, t := range all.Topics {
		if hidden[t.Name] = !may(auth.Topic(t.Name)); !hidden[t.Name] {
			m.Topics = append(m.Topics, t)
		}
	}
	for _, e := range all.Loss {
		for _, topic := range e.Topics { // it may be only at the source
			if _, known := hidden[topic]; !known {
				hidden[topic] = !may(auth.Topic(topic))
			}
		}
	}
	for _, g := range all.Groups {
		if groups[g.Name] = true; may(auth.Group(g.Name)) {
			m.Groups = append(m.Groups, g)
		} else if _, isTopic := hidden[g.Name]; !isTopic {
			hidden[g.Name] = true
		}
	}
	for _, f := range all.Findings {
		subject := auth.Topic(f.Subject) // any unknown name may be that of a topic that was not copied
		if groups[f.Subject] || strings.Contains(f.Code, "group") {
			subject = auth.Group(f.Subject)
		}
		aboutUser := strings.HasPrefix(f.Code, "acl") || strings.HasPrefix(f.Code, "user-") // the route's right lists users too
		if f.Subject == "" || aboutUser || !hidden[f.Subject] && may(subject) {
			f.Message = maskNames(f.Message, hidden)
			m.Findings = append(m.Findings, f)
		}
	}
	for i := range m.Groups {
		m.Groups[i].Reason = maskNames(m.Groups[i].Reason, hidden)
	}
	for _, text := range all.Waiting {
		m.Waiting = append(m.Waiting, maskNames(maskGroups(text, may), hidden))
	}
	for _, pattern := range all.Patterns {
		m.Patterns = append(m.Patterns, maskNames(pattern, hidden))
	}
	m.Exclude, m.Loss = slices.Clone(all.Exclude), slices.Clone(all.Loss)
	for i, pattern := range m.Exclude {
		if !may(auth.Topic(pattern)) {
			m.Exclude[i] = hiddenName
		}
	}
	for i, e := range m.Loss {
		m.Loss[i] = visibleLoss(e, hidden, may)
	}
	m.SettingsLoss = slices.Clone(all.SettingsLoss)
	for i, e := range m.SettingsLoss {
		m.SettingsLoss[i] = visibleLoss(e, hidden, may)
	}
	m.LeftOut = visibleLeftOut(all.LeftOut, may)
	m.SourceError = maskNames(m.SourceError, hidden)
	return m
}

// visibleLeftOut keeps each entry's kind and count, so that no caller takes an omission for none.
func visibleLeftOut(all report.LeftOut, may func(auth.Resource) bool) report.LeftOut {
	shown := slices.Clone(all)
	for i, e := range shown {
		visible := true
		switch e.Kind {
		case report.OmittedTopic, report.OmittedTopicSetting:
			visible = may(auth.Topic(e.Name))
		case report.OmittedGroup, report.OmittedGroupSetting:
			visible = may(auth.Group(e.Name))
		}
		if !visible || slices.ContainsFunc(e.Topics, func(topic string) bool { return !may(auth.Topic(topic)) }) {
			shown[i] = report.Omission{Kind: e.Kind, Name: hiddenName, Count: e.Count, Message: "it concerns something that you may not describe"}
		}
	}
	return shown
}

// visibleRefusal is the response to a change that would lose what the source keeps.
func visibleRefusal(all report.Refusal, may func(auth.Resource) bool) error {
	var shown report.Refusal
	for _, e := range all.Loss {
		hidden := map[string]bool{}
		for _, topic := range e.Topics {
			hidden[topic] = !may(auth.Topic(topic))
		}
		shown.Loss = append(shown.Loss, visibleLoss(e, hidden, may))
	}
	lines := shown.Lines()
	last := len(lines) - 1
	return refusal(http.StatusConflict, "this would lose what the source keeps: "+strings.Join(lines[:last], "; "), lines[last])
}

// visibleLoss keeps an entry's kind and figures, so that no caller takes a loss for none.
func visibleLoss(e report.Lost, hidden map[string]bool, may func(auth.Resource) bool) report.Lost {
	e.Message = maskNames(e.Message, hidden)
	if shown := slices.DeleteFunc(slices.Clone(e.Topics), func(topic string) bool { return hidden[topic] }); len(shown) < len(e.Topics) {
		if e.Topics = append(shown, hiddenName); e.Group == "" {
			e.Message = "a topic that you may not describe"
		}
	}
	if e.Group != "" && !may(auth.Group(e.Group)) {
		e.Group, e.Message = hiddenName, "a group that you may not describe"
	}
	return e
}

// maskGroups replaces a text that begins with a hidden group. Its name is quoted, because it can have any character.
func maskGroups(text string, may func(auth.Resource) bool) string {
	quoted, _ := strconv.QuotedPrefix(strings.TrimPrefix(text, "group ")) // Unquote fails too
	if name, err := strconv.Unquote(quoted); err == nil && !may(auth.Group(name)) {
		return "a group that you may not describe"
	}
	return text
}

func maskNames(text string, hidden map[string]bool) string {
	return nameInText.ReplaceAllStringFunc(text, func(word string) string {
		if hidden[word] {
			return hiddenName
		}
		return word
	})
}
