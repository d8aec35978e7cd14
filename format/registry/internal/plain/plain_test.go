package plain

import (
	"math"
	"testing"
)

func TestFloats(t *testing.T) {
	t.Parallel()
	for want, f := range map[string]float64{
		"0": 0, "-19.99": -19.99, "1e+15": 1e15, "1e-07": 1e-7, "1000000": 1e6,
		`"NaN"`: math.NaN(), `"Infinity"`: math.Inf(1), `"-Infinity"`: math.Inf(-1),
	} {
		got := AppendFloat(nil, f, 64)
		if string(got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
