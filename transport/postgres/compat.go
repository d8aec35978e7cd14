package postgres

import (
	"github.com/jackc/pgx/v5/pgxpool"
)

// New is another name for [NewFromPool].
//
// Deprecated: Use [NewFromPool], or [Open] for a URL.
func New(pool *pgxpool.Pool, options Options) (*Driver, error) { return NewFromPool(pool, options) }
