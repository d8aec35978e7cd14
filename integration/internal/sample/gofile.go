package sample

import (
	"fmt"
	"path"
	"regexp"
	"strings"
)

// GoFile makes a file of declarations. It imports those of the packages that the declarations use.
func GoFile(declarations string, packages []string) string {
	source := "package sample\n"
	for _, imported := range packages {
		name := path.Base(strings.TrimSuffix(imported, "/v5"))
		if regexp.MustCompile(`\b` + name + `\.[A-Z]`).MatchString(declarations) {
			source += fmt.Sprintf("import %q\n", imported)
		}
	}
	return source + declarations
}
