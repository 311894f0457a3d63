package console

import "net/url"

func (v *visit) access() {
	v.offer("create-acl", "create-user", "set-quota")
	v.searchBy(rowFilter)
	if v.may(describeCluster) {
		v.addPanel("ACLs", hint("acl list"), (*call).showACLs)
		v.addPanel("What may a user do?", "", (*call).explainAccess)
		v.addPanel("SCRAM users", hint("user list"), (*call).showUsers)
	}
	if v.may(readClusterConfigs) {
		v.addPanel("Quotas", hint("quota list"), (*call).showQuotas)
	}
}

// edit shows the form of an action on a page of its own. fill gives its values.
func (v *visit) edit(name string, fill func(*call) (url.Values, error)) {
	v.page.Title = actions[name].title
	v.addPanel("", "", func(c *call) error {
		if v.ReadOnly {
			return errReadOnly
		}
		values, err := fill(c)
		if err == nil {
			c.panel.Form, c.panel.Links = actions[name].form(name).with(values), []link{{Text: "Cancel", URL: Path + "access"}}
		}
		return err
	})
}
