// People at Keycloak.
const assert = require('node:assert');
const { setTimeout } = require('node:timers/promises');
const { accessTokenLifespan } = require('./keycloak/realm.json');
const { issuer, nodes, alone, ottla, see, picture, newPerson, logIn, logInCommands, expectPage, expectTopics, expectList, expectCommands, run } = require('./sso_people.js');

const keycloak = new URL(issuer).origin;
const outliveTokens = () => setTimeout(1000 * accessTokenLifespan);

async function givePassword(page, user) {
  await page.fill('#username', user);
  await page.fill('#password', 'secret');
  await page.click('#kc-login');
}

async function confirmAsAnn(page) {
  await givePassword(page, 'ann');
  await page.getByRole('button', { name: 'Yes' }).click();
}

// asAdmin asks Keycloak's API.
async function asAdmin(method, path, change) {
  const body = new URLSearchParams({ grant_type: 'password', client_id: 'admin-cli', username: 'admin', password: 'secret' });
  const login = await (await fetch(`${keycloak}/realms/master/protocol/openid-connect/token`, { method: 'POST', body })).json();
  const headers = { Authorization: `Bearer ${login.access_token}`, 'Content-Type': 'application/json' };
  const answer = await fetch(`${keycloak}/admin/realms/company${path}`, { method, headers, body: JSON.stringify(change) });
  assert(answer.ok, `${path}: ${answer.status}`);
}

async function registerSchema(page, subject) {
  await page.goto(`${nodes}/console/schemas`);
  await page.click('#create-schema summary');
  await page.fill('#create-schema [name=name]', subject);
  await page.fill('#create-schema [name=schema]', '"string"');
  await page.click('#create-schema button');
  await see(page, 'Done');
}

// tailPastTheToken has two tabs that both renew the login.
async function tailPastTheToken(page) {
  const tabs = [page, await page.context().newPage()];
  for (const tab of tabs) {
    await tab.goto(`${nodes}/console/topic?name=red-orders`);
    await tab.click('#tail');
  }
  for (const tab of tabs) await see(tab, 'restarted with a renewed login');
  await picture(page, 'tail');
  await tabs[1].close();
}

// recoverByTheProvider gives the browser a cookie whose refresh token is used up.
async function recoverByTheProvider(page, cookies) {
  await page.context().addCookies(cookies);
  assert.equal((await page.goto(`${alone}/console/topics`, { waitUntil: 'commit' })).status(), 401);
  await see(page, 'blue-orders');
}

async function logOut(page) {
  await page.getByRole('button', { name: 'Log out' }).click();
  await page.getByRole('link', { name: 'Use single sign-on' }).click();
  await page.waitForSelector('#password'); // Keycloak's own session has ended too
}

async function main(browser) {
  const [ann, annAlone, bob] = [await newPerson(browser), await newPerson(browser, { javaScriptEnabled: false }), await newPerson(browser, { javaScriptEnabled: false })];
  assert.match(await logInCommands(await newPerson(browser), confirmAsAnn), /principal: User:sso\/ann@example.com\ngroups: red\n/);
  await logIn(annAlone, alone, 'ann', givePassword);
  await logIn(bob, alone, 'bob', givePassword);
  const firstCookies = await bob.context().cookies(alone);
  await logIn(ann, nodes, 'ann', givePassword);
  const expectAnn = async (names) => {
    await expectTopics(ann, nodes, names);
    await expectTopics(annAlone, alone, names);
    await expectPage(annAlone, `${alone}/console/schemas`, names);
    await expectCommands(ann, names);
    await expectList('schema', names);
  };
  await registerSchema(ann, 'red-orders-value');
  await Promise.all([tailPastTheToken(ann), outliveTokens()]);
  await expectAnn(['red-orders']); // red-salaries is denied to her by name, and blue-plans to her group
  await picture(ann, 'topics');
  await expectTopics(bob, alone, ['blue-orders', 'blue-plans']);
  await expectPage(bob, `${alone}/console/schemas`, []);

  await asAdmin('DELETE', '/users/ann/groups/red');
  await outliveTokens();
  await expectAnn([]); // Keycloak now leaves the claim out, so the denials of all groups apply

  const copy = await newPerson(browser);
  await copy.context().addCookies(await ann.context().cookies(nodes));
  await logOut(ann);
  await ottla('logout');
  await assert.rejects(ottla('topic list'), /ottla login/);
  // Only now: with tokens this short, a slow machine would miss the turn for an early renewal.
  await asAdmin('PUT', '', { revokeRefreshToken: true });
  await expectTopics(bob, alone, ['blue-orders', 'blue-plans']);
  await outliveTokens();
  await recoverByTheProvider(bob, firstCookies);
  for (let i = 0; i < 3; i++) assert.equal((await copy.request.get(`${nodes}/console/topics`)).status(), 401);
}

run(main);
