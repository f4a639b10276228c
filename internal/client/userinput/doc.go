// Package userinput reads what people type: ACLs, user names, quota entities, dead-letter topics and the
// filters of records. The commands, apply and the console all use it, so that a text has one meaning.
// Instants are read by units.ParseTime, and places in a partition by clientutil.ParseWhere.
//
// It refuses what would be stored and then have no effect. Each error names the cause and the remedy.
//
// # Non-obvious
//
//   - The Kafka protocol does not use these checks, because it accepts what Kafka accepts. So a cluster
//     may hold what they refuse, and callers check only what they add: the rest must stay removable.
//   - A name that looks like a list or a pattern may be a real one. So a file for apply can force an entry, and an
//     export does.
package userinput
