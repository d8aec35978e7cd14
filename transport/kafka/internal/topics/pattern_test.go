package topics

import "testing"

func TestCanMatch(t *testing.T) {
	for expression, want := range map[string]bool{
		`shop\..*`: true, `^orders$`: true, `a|b c`: true, `(?i)É|A`: true, `_?a`: true, `a_`: true, `\w{3}\b`: true, `(a )*b`: true,
		`orders, refunds`: false, `shop/.*`: false, `order\.#`: false, `shop\\..*`: false, `_.*`: false, `a$b`: false, `a^b`: false, `()`: false, `[^\w.-]+`: false,
	} {
		if CanMatch(expression) != want {
			t.Errorf("%s: want %t", expression, want)
		}
	}
}
