// Package textio reads text as people save it, and shows other people's text safely.
//
// The encoding is that of a byte order mark, else the one that the caller names, else UTF-8. Decode reads a whole
// file, and Lines a stream. Neither replaces a byte: what they cannot decode is an error that names the line.
package textio
