package transport

// Process gives Transport.Configure access to one process of the config file.
//
// Keys are dotted paths below the process, such as "queue" or "kafka.group". Messages
// are printed after the file, line and key, so they continue a sentence: "must not
// contain a dot".
type Process interface {
	// Name returns the name of the process.
	Name() string
	// URL returns the URL of its endpoint, which may hold a password.
	URL() string
	// Value returns the effective value of a key, or nil. A list is a []any, and a
	// section with user-chosen keys is a map[string]any. See [Get] and [List].
	Value(key string) any
	// SetDefault replaces the default of a key for this process.
	SetDefault(key string, value any)

	// Errorf reports an invalid value. The file is rejected.
	Errorf(key, format string, args ...any)
	// Unsupportedf reports a value that the broker cannot honour. Only commands that
	// use this process fail.
	Unsupportedf(key, format string, args ...any)
	// Warnf logs a warning if the process sets the key itself.
	Warnf(key, format string, args ...any)
}

// Get returns the value of a key, or the zero value if it has none. T is the Go type
// that the key's schema.Type produces.
func Get[T any](p Process, key string) T {
	value, _ := p.Value(key).(T)
	return value
}

// List is [Get] for a list. It returns nil only if the key has no value.
func List[T any](p Process, key string) []T {
	items := Get[[]any](p, key)
	if items == nil {
		return nil
	}
	list := make([]T, len(items))
	for i, item := range items {
		list[i], _ = item.(T)
	}
	return list
}
