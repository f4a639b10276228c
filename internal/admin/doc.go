// Package admin is what operators can ask of a node: health, operations, restores, recovery from a
// lost majority and metadata dumps. Its Service implements the interfaces of httpapi.
package admin
