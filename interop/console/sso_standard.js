// People at the provider of provider.mjs.
const assert = require('node:assert');
const { nodes, alone, see, picture, newPerson, logIn, logInCommands, expectTopics, expectCommands, run } = require('./sso_people.js');

async function givePassword(page, user) {
  await page.fill('[name=login]', user);
  await page.fill('[name=password]', 'any');
  await page.getByRole('button', { name: 'Sign-in' }).click();
  await page.getByRole('button', { name: 'Continue' }).click();
}

async function newVisitor(browser) {
  const page = await newPerson(browser);
  await page.route(/fonts\.googleapis/, (request) => request.abort()); // the provider's pages ask for a font
  return page;
}

async function expectEverywhere(browser, user, groups, topics) {
  let page = await newVisitor(browser);
  const printed = await logInCommands(page, () => givePassword(page, user));
  assert(printed.includes(`principal: User:sso/${user}@example.com\ngroups: ${groups}\n`), printed);
  await expectCommands(page, topics);
  for (const site of [nodes, alone]) {
    page = await newVisitor(browser);
    await logIn(page, site, user, givePassword);
    await expectTopics(page, site, topics);
  }
  return page;
}

run(async (browser) => {
  await expectEverywhere(browser, 'ann', 'red', ['red-orders']); // red-salaries is denied to her by name, and blue-plans to her group
  await expectEverywhere(browser, 'bob', 'blue', ['blue-orders', 'blue-plans']);
  const page = await expectEverywhere(browser, 'eve', 'unknown', []);
  await page.goto(`${alone}/console/`);
  await see(page, 'Your groups are unknown');
  await picture(page, 'unknown-groups');
});
