package names

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
)

// sources holds the one file of each package, by import path.
type sources map[string]string

var shop = sources{
	"pgx": `package pgx; type Tx interface{ Commit() }`,
	"shop": `package shop
import ("pgx"; "shop/core"; "shop/internal/report"; "shop/tracking")
type Client struct{}
func (*Client) Cancel(id string) error
func (*Client) Job(id string) (*tracking.Record, error)
func (*Client) Status() report.Status
func (*Client) Tx(tx pgx.Tx)
func (*Client) Wait(id string)
func NewClient(driver core.Driver, options ...Option) *Client
type Option func(*Client)
func WithQueue(name string, config QueueConfig) Option
func WithoutFleet() Option
type QueueConfig struct { MaxDefers int; Retry RetryPolicy; Host string }
type RetryPolicy = core.RetryPolicy
type BulkOptions struct{ Size, Wait int }
type Definition[P any] struct{}
func Define[P any](name string) Definition[P] { return Definition[P]{} }
func (Definition[P]) Publish(client *Client, payload P) error
type Handler func(id string) error
const High = 1
func Fail(err error) error
func Unmentioned()`,
	"shop/core": `package core
type RetryPolicy struct{ BaseDelay, Jitter int }
type Driver interface{ Close() error }
func Fail(err error) error`,
	"shop/internal/report": `package report; type Status struct{ Problems []string }`,
	"shop/tracking": `package tracking
type Record struct{ State string }
type Store interface{ Get(id string) Record }
type Tracker struct{}
func (*Tracker) Cancel(id string) error
type Options struct{ OnOutage int }
func Progress()`,
	"shop/database/postgres":  `package postgres; func New()`,
	"shop/transport/postgres": `package postgres; func New(); func Open()`,
}

// edited returns a copy in which each of the pairs of old and new text is replaced in one file.
func (s sources) edited(t *testing.T, pairs ...string) sources {
	t.Helper()
	copied := maps.Clone(s)
	for pair := range slices.Chunk(pairs, 2) {
		paths := slices.Sorted(maps.Keys(copied))
		i := slices.IndexFunc(paths, func(path string) bool { return strings.Contains(copied[path], pair[0]) })
		if i < 0 {
			t.Fatalf("no file has %q", pair[0])
		}
		copied[paths[i]] = strings.ReplaceAll(copied[paths[i]], pair[0], pair[1])
	}
	return copied
}

func (s sources) api(t *testing.T) *API {
	t.Helper()
	api, err := newAPI("shop", &sourceImporter{sources: s, packages: map[string]*types.Package{}}, slices.Sorted(maps.Keys(s)))
	testenv.Must(t, err)
	return api
}

type sourceImporter struct {
	sources  sources
	packages map[string]*types.Package
}

func (i *sourceImporter) Import(path string) (*types.Package, error) {
	if pkg := i.packages[path]; pkg != nil {
		return pkg, nil
	}
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, i.sources[path], 0)
	if err != nil {
		return nil, fmt.Errorf("import %s: %w", path, err)
	}
	config := types.Config{Importer: i, IgnoreFuncBodies: true}
	pkg, err := config.Check(path, positions, []*ast.File{file}, nil)
	i.packages[path] = pkg
	return pkg, err
}
