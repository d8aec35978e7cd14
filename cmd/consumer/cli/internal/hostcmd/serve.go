package hostcmd

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/webhook"
)

func serveCommand(p *app.Program) *cobra.Command {
	var flags config.Admin
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Serve the dashboard, the REST API and queue metrics without consuming jobs",
		Example: `  consumer serve
  consumer serve --listen=127.0.0.1:8080 --read-only`,
		Args: app.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return serveAdmin(cmd.Context(), p, flags) },
	}
	cmd.Flags().StringVar(&flags.Listen, "listen", "", "address as host:port (default: admin.listen, or "+config.DefaultAdminListen+")")
	cmd.Flags().BoolVar(&flags.ReadOnly, "read-only", false, "reject every request that changes something")
	return cmd
}

func serveAdmin(ctx context.Context, p *app.Program, flags config.Admin) error {
	service, _, err := p.OpenProcesses(nil)
	if err != nil {
		return err
	}
	server := &adminServer{service: service}
	if err := server.configure(withAdminFlags(service.Config(), flags)); err != nil {
		return err
	}
	defer server.close()
	defer wait.Start(ctx, func(ctx context.Context) { webhook.Run(ctx, service.ForWebhook(), nil) })()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-p.Reload:
			// Only the admin section is reloaded, so that a token can be rotated.
			cfg, err := p.LoadConfig()
			if err == nil {
				err = server.configure(withAdminFlags(cfg, flags))
			}
			if err != nil {
				p.Logger.Error("admin.reload_failed", "error", host.Masked(err))
			}
		}
	}
}

func withAdminFlags(cfg *config.Config, flags config.Admin) *config.Admin {
	settings := *cmp.Or(cfg.Admin, &config.Admin{Listen: config.DefaultAdminListen})
	settings.Listen = cmp.Or(flags.Listen, settings.Listen)
	settings.ReadOnly = settings.ReadOnly || flags.ReadOnly
	return &settings
}
