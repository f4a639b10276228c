// Package output prints results as tables, JSON or YAML, once or as they change.
package output
