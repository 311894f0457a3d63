// Usage: browse.js CHROMIUM SITE. Logs in by single sign-on, and follows the topic orders while it is written.
const assert = require('node:assert');
const { chromium } = require('playwright-core');

const [executablePath, site] = process.argv.slice(2);

async function browse(page) {
  await page.goto(`${site}/console/topics`);
  await page.getByRole('link', { name: 'Use single sign-on' }).click();
  await page.fill('#username', 'ann');
  await page.fill('#password', 'secret');
  await page.click('#kc-login');
  await page.getByRole('link', { name: 'orders' }).waitFor();
  assert.doesNotMatch(await page.innerText('#panels'), /protobuf/); // her group may not see it
  await page.getByRole('link', { name: 'orders' }).click();
  await page.click('#tail');
  await page.getByText(/^Live$/).waitFor();
  await page.locator('#messages .fresh').nth(200).waitFor({ state: 'attached' });
  if (process.env.OTTLA_SCREENSHOTS) await page.screenshot({ path: `${process.env.OTTLA_SCREENSHOTS}/kubernetes.png` });
}

(async () => {
  const browser = await chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic'] });
  const page = await browser.newPage({ ignoreHTTPSErrors: true });
  page.setDefaultTimeout(90000);
  page.on('requestfailed', (request) => console.error(request.url(), request.failure().errorText));
  try {
    await browse(page);
  } catch (failure) {
    console.error(page.url(), await page.innerText('body'));
    throw failure;
  } finally {
    await browser.close();
  }
})();
