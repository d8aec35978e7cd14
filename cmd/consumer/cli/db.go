package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/host"
)

func (p *program) dbCommand() *cobra.Command {
	return group(&cobra.Command{
		Use:     "db",
		Short:   "Manage the tables of the outbox and SQL dead letters",
		Example: "  consumer db migrate",
	}, p.dbMigrateCommand())
}

func (p *program) dbMigrateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "migrate",
		Short:   "Create or update the tables",
		Long:    "Apply the missing migrations to each database of the config. It is safe to run again, and from several hosts at once.",
		Example: "  consumer db migrate\n  consumer db migrate --database=main --print > consumer.sql",
		Args:    noArgs,
	}
	name := cmd.Flags().String("database", "", "only this entry of databases (default all)")
	printOnly := cmd.Flags().Bool("print", false, "print the SQL of all migrations without connecting")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		service, err := p.openService()
		if err != nil {
			return err
		}
		defer service.Close()
		databases, err := pickDatabases(service.Config(), *name, cmd.Flags().Changed("database"))
		if err != nil {
			return err
		}
		if *printOnly {
			return printMigrations(cmd, databases)
		}
		for _, entry := range databases {
			if err := migrate(cmd, service, entry); err != nil {
				return err
			}
		}
		return nil
	}
	return cmd
}

func pickDatabases(cfg *config.Config, name string, named bool) ([]config.Database, error) {
	if len(cfg.Databases) == 0 {
		return nil, core.Setupf("%s has no databases: add databases: {main: {url: URL}}", cfg.Path)
	}
	if !named {
		return cfg.Databases, nil
	}
	var names []string
	for _, entry := range cfg.Databases {
		names = append(names, entry.Name)
		if entry.Name == name {
			return []config.Database{entry}, nil
		}
	}
	return nil, usageErrorf("no database is named %q: the databases are %s", name, strings.Join(names, ", "))
}

func printMigrations(cmd *cobra.Command, databases []config.Database) error {
	dialect := databases[0].Dialect
	if slices.ContainsFunc(databases, func(d config.Database) bool { return d.Dialect != dialect }) {
		return usageErrorf("the databases need different SQL: choose one with --database")
	}
	fmt.Fprint(cmd.OutOrStdout(), dialect.Script())
	return nil
}

func migrate(cmd *cobra.Command, service *host.Service, entry config.Database) error {
	db, err := databases.Open(service, entry)
	if err != nil {
		return err
	}
	applied, err := db.Migrate(cmd.Context())
	if err != nil {
		return brokerError(fmt.Errorf("database %s: %w", entry.Name, err))
	}
	for _, migration := range applied {
		fmt.Fprintf(cmd.OutOrStdout(), "%s: applied %s\n", entry.Name, migration)
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s: up to date\n", entry.Name)
	return nil
}
