// Package textio reads text as people save and type it, and shows other people's text safely.
//
// Lines is the one reader behind produce, configuration files and values typed into etcd. It
// returns UTF-8 without byte order marks and line ends, and never replaces a byte: what it
// cannot decode is an error that names the line.
//
// The encoding is the one that the caller names, else that of a byte order mark, else UTF-16 if
// every other byte of the first line is zero, else UTF-8. Lines end at LF or CRLF. They also end
// at a lone CR if the input begins with such lines; elsewhere a lone CR is data.
// Options.MaybeBinary asks for more evidence before either guess changes a byte.
package textio
