package cmdutil

import (
	"os"
	"strings"

	"github.com/spf13/pflag"
)

const blankAnnotation = "raftsman-blank"

// BlankOrigin returns where a setting was named without a value, as a template with an unset variable
// leaves it. It returns "" if the setting has a value or was not named. Call it after the settings are layered.
func BlankOrigin(f *pflag.Flag) string { return strings.Join(f.Annotations[blankAnnotation], " and ") }

func markBlank(f *pflag.Flag, origin string) {
	if f.Annotations == nil {
		f.Annotations = map[string][]string{}
	}
	f.Annotations[blankAnnotation] = append(f.Annotations[blankAnnotation], origin)
}

// markIfBlank prepares BlankOrigin for a flag that has its final value, from the given origin.
func markIfBlank(f *pflag.Flag, origin, file string, inFile fileValue) {
	if origin != "default" {
		if f.Value.String() == "" {
			markBlank(f, origin)
		}
		return
	}
	for _, name := range []string{environment(f.Name), Fallbacks[f.Name]} {
		if _, set := os.LookupEnv(name); set {
			markBlank(f, "environment "+name)
		}
	}
	if inFile.empty {
		markBlank(f, inFile.origin(file))
	}
}
