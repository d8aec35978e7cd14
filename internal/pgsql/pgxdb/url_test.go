package pgxdb

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

func TestTheURLNamesTheSchemaAndThePoolSize(t *testing.T) {
	t.Parallel()
	for params, want := range map[string]struct {
		schema string
		size   int32
	}{
		"":                                    {"", 0},
		"schema=Jobs&pool_max_conns=20":       {"Jobs", 20},
		"search_path=Jobs,public":             {"jobs", 0},
		"search_path=%22$user%22,%20%22a,%22": {"a,", 0},
		"currentSchema=%22a%22%22b%22":        {`a"b`, 0},
	} {
		config, schema, err := PoolConfig("postgres://app@127.0.0.1/shop?" + params)
		if err != nil || schema != want.schema || config.MaxConns != want.size || config.ConnConfig.RuntimeParams["search_path"] != "" {
			t.Errorf("%s: schema %q, %v", params, schema, err)
		}
	}
}

func TestDefaultsYieldToTheURL(t *testing.T) {
	t.Setenv("PGCONNECT_TIMEOUT", "")
	for query, want := range map[string]struct {
		timeout time.Duration
		mode    pgx.QueryExecMode
	}{
		"": {timeout: 10 * time.Second, mode: pgx.QueryExecModeCacheDescribe},
		"?connect_timeout=3&default_query_exec_mode=exec": {timeout: 3 * time.Second, mode: pgx.QueryExecModeExec},
	} {
		config, _, err := ParseURL("postgres://app@localhost/shop" + query)
		if err != nil {
			t.Fatal(err)
		}
		if config.ConnectTimeout != want.timeout || config.DefaultQueryExecMode != want.mode {
			t.Errorf("%q: the timeout is %s and the mode %s, want %s and %s", query, config.ConnectTimeout, config.DefaultQueryExecMode, want.timeout, want.mode)
		}
	}
}
