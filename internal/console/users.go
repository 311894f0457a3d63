package console

import (
	"errors"
	"fmt"
	"net/url"
	"slices"

	"ottla/internal/client"
	"ottla/internal/security"
)

var userFields = []field{
	named("User"),
	{Name: "password", Label: "New password", Type: password, Required: true, use: asNothing},
	{Name: "again", Label: "The password again", Type: password, Required: true, use: asNothing},
}

// ofRow returns fields whose first one cannot be edited: the warnings are about it.
func ofRow(fields []field) []field {
	fields = slices.Clone(fields)
	fields[0].Type = hidden
	return fields
}

func (c *call) showUsers() error {
	users, err := client.ListUsers(c.ctx, c.kafka)
	if err != nil {
		return err
	}
	t := newTableData("USER", "MECHANISM", "#ITERATIONS", "")
	for i, u := range users {
		if i > 0 && users[i-1].Name == u.Name {
			row := t.rows[len(t.rows)-1]
			if row[1].Text += ", " + u.Mechanism; users[i-1].Iterations != u.Iterations {
				row[2].Text += fmt.Sprint(", ", u.Iterations)
			}
			continue
		}
		t.add(textCell(u.Name), textCell(u.Mechanism), numberCell(u.Iterations),
			controlsCell(link{Text: "Change", URL: about("user", u.Name)}, "delete-user", url.Values{"name": {u.Name}}))
	}
	c.addTable(t)
	return nil
}

func (v *visit) editUser() {
	v.edit("set-password", func(c *call) (url.Values, error) {
		c.warn("Afterwards no client can log in as %s with the old password.", c.name)
		c.warnOfOwnUser("This is your own user: your session ends, and you need the new password.")
		return url.Values{"name": {c.name}}, nil
	})
}

func (c *call) warnOfOwnUser(text string) {
	if c.user.Principal == "User:"+c.name {
		c.warn("%s", text)
	} else if c.Node == nil {
		c.warn("If this console logs in as %s, you lock it out.", c.name)
	}
}

func (c *call) createUser() error { return c.writePassword(false) }

func (c *call) setPassword() error { return c.writePassword(true) }

// writePassword keeps the iterations of a user who has more than the least.
func (c *call) writePassword(exists bool) error {
	users, err := client.ListUsers(c.ctx, c.kafka)
	users = slices.DeleteFunc(users, func(u client.Credential) bool { return u.Name != c.name })
	secret := c.r.PostForm.Get("password")
	switch {
	case err != nil:
		return err
	case secret == "" || secret != c.r.PostForm.Get("again"):
		return errors.New("the two passwords differ: type them again")
	case exists && len(users) == 0:
		return fmt.Errorf("there is no user %s", c.name)
	case !exists && len(users) > 0:
		return fmt.Errorf("the user %s exists: to give it a new password, choose Change in its row", c.name)
	}
	iterations := int32(security.MinIterations)
	for _, u := range users {
		if u.Iterations > iterations {
			iterations, c.panel.Command = u.Iterations, hint(fmt.Sprint(setUser, " --iterations=", u.Iterations), c.name)
		}
	}
	if err := client.SetPassword(c.ctx, c.kafka, c.name, secret, iterations); err != nil {
		return err
	}
	c.addText("set the password of %s", c.name)
	for _, note := range client.UserNotes(c.name) {
		c.addText("Warning: %s", note)
	}
	return nil
}

const setUser = "user set --password-file=FILE"

func (c *call) deleteUser() error {
	c.warn("Afterwards no client can log in as %s. Its connections are closed and its tokens are deleted. Its ACLs stay.", c.name)
	c.warnOfOwnUser("You lock yourself out: this is your own user, and your session ends.")
	if c.mustConfirm() {
		return nil
	}
	if err := client.DeleteUser(c.ctx, c.kafka, c.name); err != nil {
		return err
	}
	c.addText("deleted %s", c.name)
	return nil
}
