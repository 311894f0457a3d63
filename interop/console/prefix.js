// Usage: prefix.js CHROMIUM URL. It uses single sign-on at a console below a path prefix, whose provider asks nothing.
const assert = require('node:assert');
const { chromium } = require('playwright-core');

const [executablePath, base] = process.argv.slice(2);

async function main(context) {
  context.setDefaultTimeout(120_000);
  const urls = [];
  context.on('request', (request) => urls.push(request.url()));
  const page = await context.newPage();
  await page.goto(base.slice(0, -1));
  await page.getByRole('link', { name: 'Use single sign-on' }).click();
  await page.getByText('User:sso/ann@example.com').first().waitFor();
  assert.equal(page.url(), base);
  const renew = async () => (await fetch(document.querySelector('[data-renew]').dataset.renew, { method: 'POST' })).status;
  await page.waitForLoadState();
  assert.equal(await page.evaluate(renew), 200);
  assert.deepEqual(await context.cookies(new URL('/other/', base).href), []);
  assert.deepEqual(urls.filter((url) => url.startsWith('https:') && !`${url}/`.startsWith(base)), []);

  await page.getByRole('button', { name: 'Log out' }).click();
  await page.waitForURL((url) => url.searchParams.get('post_logout_redirect_uri') === base);
  assert.equal((await page.goto(base)).status(), 401);
}

(async () => {
  const browser = await chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic'] });
  try {
    await main(await browser.newContext({ ignoreHTTPSErrors: true }));
  } finally {
    await browser.close();
  }
})();
