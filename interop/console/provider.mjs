// Usage: provider.mjs MODULES ISSUER NODES ALONE. It runs oidc-provider with its default features, so without
// the device flow and without revocation. Its built-in form takes any name and password.
const [modules, issuer, ...consoles] = process.argv.slice(2);
const { default: Provider } = await import(`${modules}/oidc-provider/lib/index.js`);

const groups = { ann: ['red'], bob: ['blue'] };
const grant_types = ['authorization_code', 'refresh_token'];
const clients = [
  { client_id: 'ottla-console', client_secret: 'secret', grant_types, redirect_uris: consoles.map((url) => `${url}/console/sso/callback`) },
  { client_id: 'ottla-cli', application_type: 'native', token_endpoint_auth_method: 'none', grant_types, redirect_uris: ['http://127.0.0.1/callback'] },
];

function findAccount(_, name) {
  return { accountId: name, claims: () => ({ sub: name, email: `${name}@example.com`, email_verified: true, groups: groups[name] }) };
}

const { port, hostname } = new URL(issuer);
new Provider(issuer, { clients, findAccount, claims: { email: ['email', 'email_verified'], profile: ['groups'] } }).listen(port, hostname);
