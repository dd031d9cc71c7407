package main

import (
	"context"
	"errors"
	"fmt"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"signalbox/core/api"
	"signalbox/core/auth"
	"signalbox/core/client/admin"
)

func tokenCommand() *cobra.Command {
	c := &cobra.Command{Use: "token", Short: "Create, list and revoke access tokens"}
	c.AddCommand(createTokenCommand(), listTokensCommand(), revokeTokenCommand())
	return c
}

// scopeFlag is a string flag that refuses a second value, which would silently replace the first.
type scopeFlag struct {
	grant string
	isSet bool
}

func (f *scopeFlag) String() string { return f.grant }
func (f *scopeFlag) Type() string   { return "string" }

func (f *scopeFlag) Set(grant string) error {
	if f.isSet {
		return errors.New("a token has one scope value. For several depots, list their devices under a further value " +
			"in the table of members, and grant that one")
	}
	f.grant = grant
	f.isSet = true
	return nil
}

func createTokenCommand() *cobra.Command {
	c := &cobra.Command{Use: "create NAME", Short: "Create a token; it is shown only once", Args: cobra.ExactArgs(1)}
	role := c.Flags().String("role", string(auth.Read),
		"read (queries, web UI), operate (also acknowledge, silence, retire) or admin (everything)")
	days := c.Flags().Int("days", 0, "days until the token expires; 0 = never")
	var scope scopeFlag
	c.Flags().Var(&scope, "scope", "read only what a scope grants, such as depot=north")

	return clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) error {
		if scope.isSet {
			if *role != string(auth.Read) {
				return errors.New("a token with --scope can only read: leave out --role")
			}
			*role = string(auth.ScopeRole(scope.grant))
		}

		made, err := core.CreateToken(c.Context(), api.TokenRequest{Name: args[0], Role: auth.Role(*role), Days: *days})
		if err != nil {
			return err
		}

		fmt.Fprintf(c.ErrOrStderr(), "%s has the role %s. This is the token; it is not shown again:\n", made.Name, made.Role)
		fmt.Fprintln(c.OutOrStdout(), made.Secret)
		if made.Warning != "" {
			fmt.Fprintln(c.ErrOrStderr(), "Warning:", made.Warning)
		}
		if made.Notice != "" {
			fmt.Fprintln(c.ErrOrStderr(), made.Notice)
		}
		if made.Link != "" {
			fmt.Fprintf(c.ErrOrStderr(), "To log in on the page, for example on a phone, type it there, or open this link:\n%s\n", made.Link)
		}
		return nil
	})
}

func listTokensCommand() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List active tokens and their roles", Args: cobra.NoArgs}
	return clientCommand(c, func(c *cobra.Command, core *admin.Client, _ []string) error {
		list, err := core.Tokens(c.Context())
		if err != nil {
			return err
		}

		t := tabwriter.NewWriter(c.OutOrStdout(), 0, 0, 2, ' ', 0)
		fmt.Fprintln(t, "NAME\tROLE\tMADE\tENDS\tLOGINS")
		for _, k := range list {
			if k.Declared {
				k.Since = "declared"
			}
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%d\n", k.Name, k.Role, k.Since, k.Ends, k.Logins)
		}
		return t.Flush()
	})
}

func revokeTokenCommand() *cobra.Command {
	c := &cobra.Command{Use: "revoke NAME …", Short: "Revoke tokens and their login sessions"}
	return perArgumentCommand(c, func(ctx context.Context, core *admin.Client, name string) (string, error) {
		return name + " is revoked", core.RevokeToken(ctx, name)
	})
}
