package setupcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgmigrate"
	"github.com/goconsumer/consumer/internal/shared/jobmatch"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/wiring"
)

// slowMigration is the silence after which a migration says that it is still working.
const slowMigration = 5 * time.Second

func dbCommand(p *app.Program) *cobra.Command {
	return app.Group(&cobra.Command{
		Use:     "db",
		Short:   "Manage the tables of PostgreSQL transports, the outbox and SQL dead letters",
		Example: "  consumer db migrate",
	}, dbMigrateCommand(p))
}

func dbMigrateCommand(p *app.Program) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "migrate",
		Short: "Create or update the tables",
		Long: "Apply the missing migrations to each database and PostgreSQL transport of the config,\n" +
			"and build the indexes of tracking.index on PostgreSQL.\n" +
			"It is safe to run again, and from several hosts at once.\n\n" +
			"With --write, it adds the SQL of the PostgreSQL transport to the migrations of goose or golang-migrate instead.\n" +
			"That needs no database and no config, and writes only what the directory lacks.",
		Example: "  consumer db migrate\n  consumer db migrate --url='postgres://app@localhost/shop?search_path=jobs'\n  consumer db migrate --database=main --print > consumer.sql\n" +
			"  consumer db migrate --write=migrations --format=goose --schema=jobs",
		Args: app.NoArgs,
	}
	name := cmd.Flags().String("database", "", "only this entry of databases or transports (default all)")
	printOnly := cmd.Flags().Bool("print", false, "print the SQL of all migrations without connecting")
	files := addWriteFlags(cmd)
	output := app.AddOutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if files.isWanted(cmd) {
			return files.write(cmd, *output)
		}
		if *printOnly && *output == app.OutputJSON {
			return app.UsageErrorf("--print writes SQL, so it cannot be combined with --output=json")
		}
		service, err := p.OpenService()
		if err != nil {
			return err
		}
		targets, err := migrationTargets(service)
		if err == nil && cmd.Flags().Changed("database") {
			targets, err = targetsNamed(targets, *name)
		}
		if err != nil {
			return err
		}
		if *printOnly {
			return printMigrations(cmd, targets)
		}
		return migrateAll(cmd, targets, *output)
	}
	return cmd
}

// migrationReport is the result of db migrate for one target.
type migrationReport struct {
	Name     string   `json:"name"`
	Applied  []string `json:"applied"`
	UpToDate bool     `json:"up_to_date"`
}

// migrateAll stops at the first target that fails. It prints text after each target, and JSON at the end.
func migrateAll(cmd *cobra.Command, targets []migrationTarget, output app.OutputFlag) (err error) {
	var reports []migrationReport
	for _, target := range targets {
		var applied []string
		applied, err = migrate(cmd, target)
		report := migrationReport{Name: target.name, Applied: append([]string{}, applied...), UpToDate: err == nil}
		reports = append(reports, report)
		if output != app.OutputJSON {
			printMigrationReport(cmd.OutOrStdout(), report)
		}
		if err != nil {
			break
		}
	}
	if output == app.OutputJSON {
		return cmp.Or(err, app.WriteJSON(cmd.OutOrStdout(), reports))
	}
	return err
}

func printMigrationReport(w io.Writer, r migrationReport) {
	for _, migration := range r.Applied {
		fmt.Fprintf(w, "%s: applied %s\n", r.Name, migration)
	}
	if r.UpToDate {
		fmt.Fprintf(w, "%s: up to date\n", r.Name)
	}
}

// migrationTarget is an entry of databases, or a transport with tables.
type migrationTarget struct {
	section, name string
	script        string
	apply         func(ctx context.Context, report func(line string)) (applied []string, err error)
}

func migrationTargets(service *wiring.Service) (targets []migrationTarget, err error) {
	cfg := service.Config()
	for _, entry := range cfg.Databases {
		apply := func(ctx context.Context, _ func(string)) ([]string, error) {
			db, err := service.Databases.Open(entry)
			if err != nil {
				return nil, err
			}
			return db.Migrate(ctx)
		}
		targets = append(targets, migrationTarget{section: "database", name: entry.Name, script: entry.Dialect.Script(), apply: apply})
	}
	for _, endpoint := range cfg.Transports {
		db, err := service.Connections.TablesOf(endpoint)
		if err != nil {
			return nil, err
		}
		if db != nil {
			fields := indexedFields(cfg, endpoint.Name)
			apply := func(ctx context.Context, report func(string)) ([]string, error) {
				warnOfOtherSchemas(ctx, db, report)
				return pgmigrate.MigrateWithProgress(ctx, db, report, fields...)
			}
			targets = append(targets, migrationTarget{section: "transport", name: endpoint.Name, script: pgmigrate.Script(db.Schema(), fields...), apply: apply})
		}
	}
	if len(targets) == 0 {
		return nil, core.Setupf("%s has no databases: add databases: {main: {url: URL}}, or a PostgreSQL transport", cfg.Path)
	}
	return targets, nil
}

// warnOfOtherSchemas is for a URL that names no schema. It does not refuse, because the other tables may be another application's.
func warnOfOtherSchemas(ctx context.Context, db pgsql.DB, report func(line string)) {
	advice := pgsql.SearchPathAdvice(ctx, db)
	if advice != "" {
		report("warning: this creates a second set of tables; to use the existing ones, " + advice)
	}
}

// indexedFields returns those of tracking.index, if the transport has the tracking store.
func indexedFields(cfg *config.Config, transport string) []jobmatch.Field {
	if cfg.Tracking == nil || cfg.Tracking.Transport != transport {
		return nil
	}
	return jobmatch.ValidFields(cfg.Tracking.Options.Index)
}

// targetsNamed returns two targets if a database and a transport have the name.
func targetsNamed(all []migrationTarget, name string) (named []migrationTarget, err error) {
	var names []string
	for _, target := range all {
		names = append(names, target.name)
		if target.name == name {
			named = append(named, target)
		}
	}
	if named == nil {
		return nil, app.UsageErrorf("no database is named %q: the databases are %s", name, strings.Join(names, ", "))
	}
	return named, nil
}

// printMigrations prints several scripts only for the targets of one name.
func printMigrations(cmd *cobra.Command, targets []migrationTarget) error {
	var scripts []string
	for _, target := range targets {
		if slices.Contains(scripts, target.script) {
			continue
		}
		if target.name != targets[0].name {
			return app.UsageErrorf("the databases need different SQL: choose one with --database")
		}
		scripts = append(scripts, target.script)
	}
	fmt.Fprint(cmd.OutOrStdout(), pgmigrate.KeepBlocksWhole(strings.Join(scripts, "\n")))
	return nil
}

func migrate(cmd *cobra.Command, target migrationTarget) (applied []string, err error) {
	progress := make(chan string)
	go func() {
		defer close(progress)
		applied, err = target.apply(cmd.Context(), func(line string) { progress <- line })
	}()
	printProgress(cmd.ErrOrStderr(), target.name, progress)
	if err == nil || setuperr.Is(err) {
		return applied, err
	}
	return applied, app.BrokerError(fmt.Errorf("%s %s: %w", target.section, target.name, err))
}

// printProgress returns when progress is closed.
func printProgress(w io.Writer, name string, progress <-chan string) {
	silence := time.NewTimer(slowMigration)
	defer silence.Stop()
	for {
		select {
		case line, isOpen := <-progress:
			if !isOpen {
				return
			}
			fmt.Fprintf(w, "%s: %s\n", name, line)
			silence.Reset(slowMigration)
		case <-silence.C:
			fmt.Fprintf(w, "%s: still migrating; it builds an index or waits for a lock. You can interrupt and repeat it.\n", name)
		}
	}
}
