package scaffold

import (
	"strings"
	"testing"
)

// This must also hold with -trimpath, where the source path does not name the clone.
func TestANewModulePointsToTheSurroundingClone(t *testing.T) {
	files, err := moduleFiles(t.TempDir(), Options{})
	if err != nil || len(files) == 0 || !strings.Contains(string(files[0].content), "replace "+modulePath) {
		t.Errorf("go.mod has no replace line (error %v)", err)
	}
}
