// Usage: browse.js CHROMIUM URL FORM [USER PASSWORD]. FORM is short or long.
// With OTTLA_SCREENSHOTS set to a folder, it saves a picture of each page there.
const assert = require('node:assert');
const { chromium } = require('playwright-core');

const [executablePath, base, form, user, password] = process.argv.slice(2);
const pages = [
  '', 'topics', 'topic?name=orders', 'topic/key?name=orders&key=customer-7', 'topic/partitions?name=orders', 'topic/config?name=orders', 'topic/clients?name=orders',
  'groups', 'group?name=billing', 'schemas', 'subject?name=orders-value', 'transactions', 'transaction?name=checkout',
  'cluster', 'broker?name=1', 'access', 'node', 'me',
];
const looks = [[1280, 'light'], [390, 'dark'], [3840, 'dark'], [390, 'light']].slice(0, form === 'long' ? 4 : 1);

// act opens a form on a page, fills it and sends it.
async function act(page, path, action, values) {
  await page.goto(base + path);
  await page.click(`#${action} summary`);
  for (const [name, value] of Object.entries(values)) await page.fill(`#${action} [name=${name}]`, value);
  await page.click(`#${action} button`);
  await page.waitForURL(`**/do/${action}`);
}

const see = (page, text) => page.getByText(text).first().waitFor();

// logIn fails once, and then arrives at the page that was asked for.
async function logIn(page) {
  await page.goto(base + 'topics');
  for (const [secret, answer] of [['wrong', 'is not valid'], [password, `User:${user}`]]) {
    await page.getByLabel('User').fill(process.env.OTTLA_INTEROP_LOGIN === 'OAUTHBEARER' ? '' : user); // a token names its user
    await page.getByLabel('Password').fill(secret);
    await page.getByRole('button', { name: 'Log in' }).click();
    await see(page, answer);
  }
  assert.equal(page.url(), base + 'topics');
}

// withoutScripts reads, searches and acts with JavaScript off.
async function withoutScripts(page) {
  await page.goto(base);
  await see(page, 'Brokers');
  await open(page, '', 'text=The cluster is healthy');
  assert.equal(await page.locator('canvas').count(), 0, 'a script has run');
  await page.getByRole('link', { name: 'Topics', exact: true }).click();
  await page.getByRole('link', { name: 'orders' }).click();
  await page.fill('[name=where]:visible', 'record.value.amount == 70');
  await page.press('[name=where]:visible', 'Enter');
  await see(page, '1 shown');
  await see(page, 'customer-7');
  await act(page, 'topics', 'create-topic', { name: 'plain' });
  await see(page, 'Done');
}

async function flows(page, other) {
  await page.goto(base + 'topics');
  await page.keyboard.press('/');
  await page.keyboard.type('ord\n');
  await page.waitForURL(/q=ord/);
  await page.getByRole('link', { name: 'orders' }).click();
  await page.fill('[name=where]:visible', '[7, 77].exists(n, record.value.amount == 10 * n)');
  await page.click('search button');
  await see(page, '1 shown');
  await see(page, 'customer-7');

  await page.goto(base + 'topic?name=orders');
  await page.click('#tail');
  await see(page, /^Live$/);
  await act(other, 'topic?name=orders', 'produce', { value: '<img src=x onerror=alert(1)>' });
  await see(page, '<img src=x onerror=alert(1)>');

  await page.goto(base + 'groups');
  await act(other, 'group?name=billing', 'reset-offsets', { topic: 'orders' });
  await confirm(other, 'billing');
  await see(page, 'billing'); // the page reloads by itself

  await act(page, 'schemas', 'create-schema', { name: 'orders-value', schema: '{"type":"record","name":"Order","fields":[{"name":"amount","type":"long"}]}' });
  await see(page, 'Done');
  await act(page, 'transaction?name=checkout', 'abort-transaction', {});
  await confirm(page, 'checkout');
}

// open loads a page until it has what the cluster applies or tells a little later.
async function open(page, path, selector) {
  for (const end = Date.now() + 120_000; ; assert(Date.now() < end, `${path} has no ${selector}`)) {
    await page.goto(base + path);
    if (await page.locator(selector).count()) return;
  }
}

async function confirm(page, name) {
  await page.fill('[name=confirm]', name);
  await page.press('[name=confirm]', 'Enter');
  await see(page, /^Done$/);
}

// records turns pages, picks a time and a decoder, and produces the example of a schema.
async function records(page) {
  const rows = () => page.locator('.message summary').allTextContents();
  await page.goto(base + 'topic?name=orders');
  const newest = await rows();
  await page.getByRole('link', { name: 'Older' }).first().click();
  await page.waitForURL(/before=/);
  assert.equal(new Set([...newest, ...await rows()]).size, 61);
  await page.getByRole('link', { name: 'Newer' }).first().click();
  await page.waitForURL(/after=/);
  assert.deepEqual(await rows(), newest);

  await page.getByLabel('From time (UTC)').fill('2020-01-31T12:00:30');
  await page.getByLabel('Key decoder').selectOption('hex');
  await page.click('search button');
  await see(page, Buffer.from('customer-').toString('hex'));
  await see(page, '--offset=@2020-01-31T12:00:30');

  await open(page, 'topic?name=orders', '[name=schema][value=latest]');
  await page.click('#produce summary');
  await page.click('#produce button');
  await see(page, '1 of 1 record written');
  await see(page, '--schema=latest');
}

// edits changes a config and a quota in place, and creates and deletes a user and an ACL.
async function edits(page) {
  const save = async (name, shown, value) => {
    const input = page.getByRole('textbox', { name, exact: true });
    assert.equal(await input.inputValue(), shown);
    await input.fill(value);
    await input.press('Enter');
  };
  await act(page, 'access', 'create-user', { name: 'eve', password: 'p', again: 'p' });
  await act(page, 'access', 'set-quota', { user: 'eve', value: '1048576' });
  await page.goto(base + 'topic/config?name=orders');
  await save('retention.ms', '7 days', '36 hours');
  await see(page, 'can delete records');
  await confirm(page, 'orders');
  await open(page, 'access?q=eve', '[action$=change-quota]');
  await save('producer_byte_rate', '1 MiB', '2 MiB');
  await see(page, 'producer_byte_rate=2097152');
  await page.goto(base + 'access?q=eve');
  await page.click('[action$=delete-user] button');
  await confirm(page, 'eve');
  if (!user || process.env.OTTLA_INTEROP_LOGIN) return; // only the test's own login comes with an open authorizer
  await act(page, 'access', 'create-acl', { name: 'eve', resource: 'salaries' });
  await open(page, 'access?q=eve', '[action$=delete-acl]');
  await page.click('[action$=delete-acl] button');
  await confirm(page, 'User:eve');
}

async function lagOnAPhone(page) {
  await page.setViewportSize({ width: 390, height: 800 });
  for (const path of ['topics', 'groups', 'group?name=billing']) {
    await page.goto(base + path);
    const right = await page.evaluate(() => document.querySelector('[data-name=LAG]').getBoundingClientRect().right);
    assert(right > 0 && right <= 390, `the lag of ${path} ends at ${right} px`);
  }
}

async function look(page, width, colorScheme) {
  await page.setViewportSize({ width, height: 800 });
  await page.emulateMedia({ colorScheme });
  for (const path of pages) {
    await page.goto(base + path);
    if (path === '') await page.locator('canvas').first().waitFor();
    if (path.startsWith('topic?')) await page.locator('.message summary').nth(1).click();
    if (path === 'topics') await page.click('#create-topic summary');
    if (process.env.OTTLA_SCREENSHOTS) {
      await page.screenshot({ path: `${process.env.OTTLA_SCREENSHOTS}/${width}-${colorScheme}-${path.replace(/\W/g, '-')}.png` });
    }
    assert(await page.evaluate(() => document.documentElement.scrollWidth) <= width, `${path} is wider than ${width} px`);
    assert.deepEqual(await page.locator('.error').allTextContents(), [], path);
  }
}

(async () => {
  const browser = await chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic'] });
  try {
    const plain = await browser.newContext({ javaScriptEnabled: false, ignoreHTTPSErrors: true });
    plain.setDefaultTimeout(120_000);
    const first = await plain.newPage();
    if (user) await logIn(first);
    await withoutScripts(first);
    const context = await browser.newContext({ ignoreHTTPSErrors: true });
    await context.addCookies(await plain.cookies());
    await plain.close();
    context.setDefaultTimeout(120_000);
    const errors = [];
    context.on('console', (message) => message.type() === 'error' && errors.push(message.text()));
    context.on('weberror', (event) => errors.push(event.error().message));
    context.on('request', (request) => /^http/.test(request.url()) && !request.url().startsWith(base) && errors.push(`${request.url()} is outside the console`));
    const page = await context.newPage();
    await flows(page, await context.newPage());
    for (const flow of [records, lagOnAPhone]) await flow(page);
    if (form === 'long' || !user) await edits(page); // also beside Apache Kafka, which has no login
    for (const [width, colorScheme] of looks) await look(page, width, colorScheme);
    assert.equal(await page.evaluate(() => document.cookie), '', 'a script can read the session');
    // Leaving a page cancels its reload, if one is on its way.
    assert.deepEqual(errors.filter((error) => !/Failed to fetch|AbortError/.test(error)), []);
  } finally {
    await browser.close();
  }
})();
