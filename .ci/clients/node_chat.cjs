// The chat page in Chromium, with a tab at each of three nodes. The first node dies.
const assert = require("node:assert/strict");
const puppeteer = require("puppeteer-core");

const shows = (page, id, text) =>
  page.waitForFunction((id, text) => document.getElementById(id).innerText.includes(text), { polling: 50 }, id, text);

async function say(page, name, text) {
  await page.bringToFront();
  await page.type("#name", name);
  await page.type("#text", `${text}\n`);
}

async function chat(browser) {
  const pages = [];
  for (const port of process.env.HTTP_PORTS.split(" ")) {
    const page = await browser.newPage();
    await page.goto(`http://127.0.0.1:${port}/v1/pubsub/chat?room=tea/time`);
    await shows(page, "state", "connected");
    pages.push(page);
  }
  await say(pages[0], "ann", "<b>tea</b> is ready: 🫖");
  for (const page of pages) await shows(page, "lines", "ann <b>tea</b> is ready: 🫖");
  await shows(pages[0], "state", "sent to 3");
  console.log("all three have read it");
  await shows(pages[0], "state", "reconnecting");
  await say(pages[1], "bob", "where is ann?");
  await shows(pages[2], "lines", "bob where is ann?");
  assert.equal(await pages[2].$$eval("#lines p", (lines) => lines.length), 2);
  console.log("two go on");
}

const args = ["--no-sandbox", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"];
puppeteer.launch({ executablePath: "/usr/bin/chromium", args }).then((browser) => chat(browser).finally(() => browser.close()));
