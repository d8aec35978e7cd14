package pgxdb

import "testing"

func TestTheURLNamesTheSchemaAndThePoolSize(t *testing.T) {
	t.Parallel()
	for params, want := range map[string]struct {
		schema string
		size   int32
	}{
		"":                                    {"", DefaultPoolSize},
		"schema=Jobs&pool_max_conns=20":       {"Jobs", 20},
		"search_path=Jobs,public":             {"jobs", DefaultPoolSize},
		"search_path=%22$user%22,%20%22a,%22": {"a,", DefaultPoolSize},
		"currentSchema=%22a%22%22b%22":        {`a"b`, DefaultPoolSize},
	} {
		config, schema, err := PoolConfig("postgres://app@127.0.0.1/shop?" + params)
		if err != nil || schema != want.schema || config.MaxConns != want.size || config.ConnConfig.RuntimeParams["search_path"] != "" {
			t.Errorf("%s: schema %q, %v", params, schema, err)
		}
	}
}
