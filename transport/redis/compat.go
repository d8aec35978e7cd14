package redis

// New is another name for [Open].
//
// Deprecated: Use [Open], which every transport has.
func New(url string, options Options) (*Driver, error) { return Open(url, options) }
