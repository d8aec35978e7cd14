package decimal

import (
	"errors"
	"math/big"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

func TestDecimalsKeepTheirScale(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		unscaled string
		scale    int64
		want     string
	}{
		{"\x07\xcf", 2, "19.99"}, {"\xf8\x31", 4, "-0.1999"}, {"\x05", 3, "0.005"}, {"\x80", 0, "-128"},
		{"\x05", -2, "500"}, {"", 2, "0.00"}, {"\x00", -2, "0"},
	} {
		got, err := Append(nil, []byte(c.unscaled), c.scale)
		if err != nil || string(got) != `"`+c.want+`"` {
			t.Errorf("got %s, %v, want %s", got, err, c.want)
		}
	}
}

func TestDecimalsAreExact(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		unscaled, n := make([]byte, 1+random.IntN(20)), new(big.Int)
		for i := range unscaled {
			unscaled[i] = byte(random.Uint32())
			digit := int64(unscaled[i])
			if i == 0 {
				digit = int64(int8(digit))
			}
			n.Add(n.Lsh(n, 8), big.NewInt(digit))
		}
		scale := random.IntN(60) - 10
		want, _ := new(big.Rat).SetString(n.String() + "e" + strconv.Itoa(-scale))
		got, err := Append(nil, unscaled, int64(scale))
		if err != nil || strings.Trim(string(got), `"`) != want.FloatString(max(scale, 0)) {
			t.Fatalf("%x with scale %d: got %s, %v, want %v", unscaled, scale, got, err, want)
		}
	}
}

func TestHugeDecimalsAreRefused(t *testing.T) {
	t.Parallel()
	for size, scale := range map[int]int64{1: maxScale + 1, 2: -maxScale - 1, maxDecimalBytes + 1: 0} {
		_, err := Append(nil, make([]byte, size), scale)
		if !errors.Is(err, ErrTooLong) {
			t.Errorf("%d bytes with scale %d: got %v", size, scale, err)
		}
	}
}
