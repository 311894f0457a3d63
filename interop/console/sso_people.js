// What people do with any provider. A script's arguments are CHROMIUM OTTLA ISSUER NODES ALONE; see sso_test.go.
// With OTTLA_SCREENSHOTS set to a folder, it saves pictures there.
const assert = require('node:assert');
const { execFile } = require('node:child_process');
const { once } = require('node:events');
const { promisify } = require('node:util');
const { chromium } = require('playwright-core');

const [executablePath, binary, issuer, nodes, alone] = process.argv.slice(2);
const ottla = (line) => promisify(execFile)(binary, line.split(' '));
const see = (page, text) => page.getByText(text).first().waitFor();
const picture = (page, name) => process.env.OTTLA_SCREENSHOTS && page.screenshot({ path: `${process.env.OTTLA_SCREENSHOTS}/sso-${name}.png` });
const namesIn = (text) => [...new Set(text.match(/\b(red|blue)-[a-z]+/g))].sort();

async function newPerson(browser, options) {
  const context = await browser.newContext({ ignoreHTTPSErrors: true, ...options });
  context.setDefaultTimeout(90000);
  context.on('weberror', (failure) => assert.fail(failure.error()));
  return context.newPage();
}

async function logIn(page, site, user, givePassword) {
  await page.goto(`${site}/console/topics`);
  await picture(page, `login-${user}`);
  await page.getByRole('link', { name: 'Use single sign-on' }).click();
  await givePassword(page, user);
  await see(page, `${user}@example.com`);
  assert.equal(page.url(), `${site}/console/topics`);
}

// expectPage also asks three times in a row, which reaches each node.
async function expectPage(page, url, names) {
  assert.equal((await page.goto(url)).status(), 200);
  assert.deepEqual(namesIn(await page.innerText('#panels')), names);
  assert.deepEqual(await page.locator('.error').allInnerTexts(), []);
  for (let i = 0; i < 3; i++) {
    const answer = await page.request.get(url);
    assert.equal(answer.status(), 200);
    assert.deepEqual(namesIn(await answer.text()), names);
  }
}

const expectTopics = (page, site, names) => expectPage(page, `${site}/console/topics`, names);
const expectList = async (what, names) => assert.deepEqual(namesIn((await ottla(`${what} list --timeout 1m`)).stdout), names);

// expectCommands also gives the command's token to the HTTP listener.
async function expectCommands(page, names) {
  await expectList('topic', names);
  const headers = { Authorization: `Bearer ${(await ottla('login --print-token')).stdout.trim()}` };
  const answer = await page.request.get(`${nodes}/topics`, { headers });
  assert.equal(answer.status(), 200);
  assert.deepEqual(namesIn(await answer.text()), names);
}

// logInCommands returns what the command has printed.
async function logInCommands(page, confirm) {
  const login = ottla('login --timeout 1m');
  const [question] = await once(login.child.stderr, 'data');
  await page.goto(String(question).match(/Open (\S+)/)[1]);
  await confirm(page);
  const { stdout, stderr } = await login;
  return stdout + stderr;
}

async function run(main) {
  const browser = await chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic'] });
  try {
    await main(browser);
  } catch (failure) {
    for (const page of browser.contexts().flatMap((context) => context.pages())) console.error(page.url(), await page.innerText('body'));
    throw failure;
  } finally {
    await browser.close();
  }
}

module.exports = { issuer, nodes, alone, ottla, see, picture, newPerson, logIn, logInCommands, expectPage, expectTopics, expectList, expectCommands, run };
