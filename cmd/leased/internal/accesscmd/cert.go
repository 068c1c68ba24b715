package accesscmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/display"
	"github.com/leased-io/leased/internal/certs"
)

const (
	// caValidity is the lifetime of a new CA. It is long because replacing a CA takes three steps on
	// every host.
	caValidity = 10 * 365 * 24 * time.Hour
	// defaultCertValidity is the default of --valid.
	defaultCertValidity = 365 * 24 * time.Hour
	// caDir is the CA's directory, relative to --out.
	caDir = "ca"
)

// certFlags holds the flags of 'leased cert'.
type certFlags struct {
	out     string
	cluster string
	// clusterSet is true if --cluster was given. Otherwise the CA's own domain takes precedence.
	clusterSet bool
	clients    []string
	valid      time.Duration
}

// NewCert returns "leased cert".
func NewCert() *cobra.Command {
	f := certFlags{valid: defaultCertValidity}
	cmd := &cobra.Command{
		Use:   "cert [HOST[,NAME|ADDRESS...]...]",
		Short: "Create TLS certificates for a cluster and its clients",
		Long: `Create a certificate authority (CA), a certificate for each host that runs a node, and a
client certificate, for mutual TLS (mTLS). For each host, list all of its DNS names and IP
addresses, separated by commas.

If --out already contains a CA, that CA signs the certificates, so the same command renews
certificates and adds hosts and clients. Keep the CA's directory private: no node needs it.

Clusters that share a CA need different domains. Without --cluster, certificates are issued for
the cluster that the CA already serves.`,
		Example: `  leased cert n1.example,10.0.0.1 n2.example,10.0.0.2 n3.example,10.0.0.3
  leased cert n4.example
  leased cert --client billing`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			f.clusterSet = cmd.Flags().Changed("cluster")
			return f.run(args, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.out, "out", "certs", "output `directory`")
	flags.StringVar(&f.cluster, "cluster", "internal",
		"`domain` that distinguishes clusters that share a CA")
	flags.StringSliceVar(&f.clients, "client", nil,
		"client `names` (default: client, if hosts are given)")
	cli.DurationFlag(flags, &f.valid, "valid", "validity period of the certificates")
	return cmd
}

// certHost is a host that gets a node certificate.
type certHost struct {
	name  string   // the directory name, derived from hosts[0]
	hosts []string // names and IP addresses
}

func (f *certFlags) run(args []string, out io.Writer) error {
	defaultClient := len(f.clients) == 0
	hosts, err := f.parseArgs(args)
	if err != nil {
		return cli.UsageErrorf("%w", err)
	}
	dir := filepath.Join(f.out, caDir)
	authority, created, err := openOrCreateCA(dir)
	if err != nil {
		return err
	}
	domains := certDomains{flags: f, authority: authority}
	if domains.known, err = authority.Domains(dir); err != nil {
		return cli.Errorf(cli.ExitFailed, "CA: %w", err)
	}
	recorded := len(domains.known)
	subjects, err := domains.subjects(hosts, created, defaultClient)
	if err != nil {
		return cli.UsageErrorf("%w", err)
	}
	rows := [][]string{{"DIRECTORY", "FOR", "CLUSTER"}}
	for _, subject := range subjects {
		subjectDir := filepath.Join(f.out, subject.Name)
		if err := issueCert(authority, subjectDir, subject); err != nil {
			return cli.Errorf(cli.ExitFailed, "certificates: %w", err)
		}
		purpose := "clients and the command line"
		cluster := cmp.Or(strings.Join(subject.Domains, ", "), "any")
		if subject.Cluster != "" {
			purpose = "the node on " + strings.Join(subject.Hosts, ", ")
			cluster = strings.TrimPrefix(subject.Cluster, certs.ClusterName(""))
		}
		rows = append(rows, []string{subjectDir, purpose, cluster})
	}
	note := "The CA in " + dir + " signed the certificates."
	if created {
		note = "The new CA is in " + dir + ": keep it private; no node needs it."
	}
	// The CA may be mounted read-only. The node certificates then remain as the only record.
	if len(domains.known) > 0 {
		if err := certs.RecordDomains(dir, domains.known); err != nil && len(domains.known) > recorded {
			note += " The domain was not recorded, so repeat --cluster next time: " + display.OneLine(err)
		}
	}
	if err := display.Table(out, rows); err != nil {
		return err
	}
	return cli.PrintLines(out, "", note,
		"Copy each directory to its host, readable only by the user that runs the program:",
		"  leased serve --tls-dir DIRECTORY ...",
		"  leased status --tls-dir DIRECTORY   # or "+cli.TLSDirEnv+"=DIRECTORY",
		"  client.New(endpoints, client.WithTLS(DIRECTORY))",
		expiryNote(time.Now().Add(f.valid), authority.Ends()))
}

func openOrCreateCA(dir string) (authority *certs.Authority, created bool, err error) {
	authority, err = certs.OpenAuthority(dir)
	if created = errors.Is(err, certs.ErrNoAuthority); created {
		if authority, err = certs.NewAuthority(caValidity); err == nil {
			err = authority.Save(dir)
		}
	}
	switch {
	case err != nil:
		err = cli.Errorf(cli.ExitFailed, "CA: %w", err)
	case !time.Now().Before(authority.Ends()):
		err = cli.Errorf(cli.ExitFailed, "the CA in %s has expired: create a new one with --out", dir)
	}
	return authority, created, err
}

// issueCert issues a certificate. A node certificate also gets the loopback names, for clients on
// the same host, unless the CA's name constraints exclude them.
func issueCert(authority *certs.Authority, dir string, subject certs.Subject) error {
	if subject.Cluster != "" {
		local := subject
		local.Hosts = slices.Concat(subject.Hosts, []string{"localhost", "127.0.0.1", "::1"})
		if err := authority.Issue(dir, local); !errors.Is(err, certs.ErrNameConstraint) {
			return err
		}
	}
	return authority.Issue(dir, subject)
}

// expiryNote returns the message about the expiry of new certificates, which never outlive their
// CA.
func expiryNote(wanted, caExpires time.Time) string {
	if caExpires.UTC().Format(time.DateOnly) < wanted.UTC().Format(time.DateOnly) {
		return "The certificates are valid until " + caExpires.UTC().Format(time.DateOnly) +
			", when their CA expires. Replace the CA before then: see docs/operations/tls.md."
	}
	return "The certificates are valid until " + wanted.UTC().Format(time.DateOnly) +
		". To renew them, run this command again and copy the files: running nodes " +
		"reload them automatically."
}

// validName matches the names that are valid both in a certificate and for a directory.
var validName = regexp.MustCompile(`^(\*\.)?[A-Za-z0-9_]([A-Za-z0-9_.-]{0,251}[A-Za-z0-9_])?$`)

// parseArgs validates the arguments and flags, before any file is written, and returns the hosts.
func (f *certFlags) parseArgs(args []string) (hosts []certHost, err error) {
	used := map[string]bool{caDir: true}
	reserve := func(name string) error {
		if used[strings.ToLower(name)] {
			return fmt.Errorf("%q is listed twice or reserved for the CA: choose another name", name)
		}
		used[strings.ToLower(name)] = true
		return nil
	}
	for _, arg := range args {
		h := certHost{hosts: cli.TrimAddresses(strings.Split(arg, ","))}
		for _, host := range h.hosts {
			if net.ParseIP(host) != nil || validName.MatchString(host) {
				continue
			}
			return nil, fmt.Errorf("host %q is not allowed: want a name or an IP address, without a port",
				host)
		}
		h.name = strings.ReplaceAll(strings.TrimPrefix(h.hosts[0], "*."), ":", "-")
		if err := reserve(h.name); err != nil {
			return nil, err
		}
		hosts = append(hosts, h)
	}
	if len(hosts) > 0 && len(f.clients) == 0 {
		f.clients = []string{"client"}
	}
	for _, name := range f.clients {
		if !validName.MatchString(name) || strings.HasPrefix(name, "*") {
			return nil, fmt.Errorf("--client %q is not allowed: want letters, digits, '.', '_' and '-'",
				name)
		}
		if err := reserve(name); err != nil {
			return nil, err
		}
	}
	switch {
	case len(hosts)+len(f.clients) == 0:
		return nil, errors.New("specify the hosts that run nodes, or a client: leased cert " +
			"n1.example n2.example n3.example")
	case certs.CheckDomain(f.cluster) != nil:
		return nil, fmt.Errorf("--cluster %w", certs.CheckDomain(f.cluster))
	case f.valid <= 0 || f.valid > caValidity:
		return nil, fmt.Errorf("--valid %s is not allowed: want more than 0, at most %s",
			budget.FormatPer(f.valid), budget.FormatPer(caValidity))
	}
	return hosts, nil
}
