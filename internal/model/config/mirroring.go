package config

// Mirroring says what a mirror does with the source's value of a setting. Its text is the manual's.
type Mirroring string

// The values of Mirroring.
const (
	// Copied values follow the source's values in effect.
	Copied Mirroring = "Copied"
	// Local values are each cluster's own.
	Local Mirroring = "No"
	// Compared values are each cluster's own, and a promotion names what the difference loses.
	Compared Mirroring = "Compared"
	// Adopted values are taken from the source only where the copy's settings leave them open.
	Adopted Mirroring = "Adopted"
)

// Mirrored reports whether a mirror copies a topic setting from its source.
func Mirrored(name string) bool {
	d, known := topicDefs[name]
	return known && d.Mirror == Copied
}
