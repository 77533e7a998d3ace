// One tab on the dashboard, which is never reloaded. Each line that this prints asks `run` for a step.
const assert = require("node:assert/strict");
const puppeteer = require("puppeteer-core");

const [url, folder] = process.argv.slice(2);
const WIDTHS = { wide: 1280, narrow: 390 };

async function watch(page) {
  const text = (id) => page.$eval(`#${id}`, (element) => element.textContent);
  async function shows(id, pattern) {
    const has = (id, source) => new RegExp(source).test(document.getElementById(id).innerText);
    await page.waitForFunction(has, { polling: 100, timeout: 90000 }, id, pattern.source).catch(async () => {
      assert.fail(`#${id} does not show ${pattern}: ${await text(id)}`);
    });
  }

  async function look(state) {
    await page.evaluate(() => document.activeElement.blur());
    for (const [size, width] of Object.entries(WIDTHS).reverse()) {
      await page.setViewport({ width, height: 800 });
      assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width, "the page fits the screen");
      for (const [scheme, background] of [["dark", "rgb(20, 23, 27)"], ["light", "rgb(255, 255, 255)"]]) {
        await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: scheme }]);
        assert.equal(await page.evaluate(() => getComputedStyle(document.body).backgroundColor), background);
        if (folder) await page.screenshot({ path: `${folder}/${state}-${scheme}-${size}.webp`, quality: 60, fullPage: true });
      }
    }
  }

  async function tabTo(selector) {
    for (let presses = 0; !(await page.$(`${selector}:focus`)); presses++) {
      assert.ok(presses < 30, `the keyboard reaches ${selector}`);
      await page.keyboard.press("Tab");
    }
  }

  const errors = [];
  page.on("pageerror", (error) => errors.push(error.message));
  page.on("console", (message) => message.text().includes("Content Security") && errors.push(message.text()));
  await page.goto(url);
  await shows("state", /All is well: 3 members/);
  await shows("members", /n3\s+up\s+c\s+256\s+8\d\s+[1-9][\d,]{3}/);
  await shows("latency", /[1-9]\d* requests a second/);
  await shows("limits", /Memory of records\s+[\d.]+ MiB of/);
  await tabTo("#ring");
  await page.keyboard.press("End");
  await shows("partition", /^Partition \d+: n3 \(primary, zone c\), n2 \(zone b\), n1 \(zone a\)$/);
  await tabTo("#count button");
  await page.keyboard.press("Enter");
  await shows("queues", /mail\s+\S+\s+1\s+0\s+0/);
  await look("quiet");

  await tabTo("#explain [name=key]");
  await page.keyboard.type("no & such\n");
  await shows("trace", /no such key[^]*n1 → n. read/);
  console.log("trace a write");
  await page.waitForFunction(() => {
    const [, last, before] = document.getElementById("recent").options;
    return before?.text.includes("write") && last.text.includes("write");
  });
  await page.$eval("#explain [name=key]", (input) => (input.value = ""));
  assert.equal(await page.$eval("#recent", (list) => list.value), "", "nothing is chosen by itself");
  await page.select("#recent", await page.$eval("#recent", (list) => list.options[1].value));
  await shows("trace", /n1 → n2 forward[^]*n2 → n[13] propose[^]*n2 → n[13] propose/);
  if (folder) await (await page.$("#traces")).screenshot({ path: `${folder}/trace.webp`, quality: 80 });
  await page.select("#recent", "");

  console.log("add n4");
  await shows("state", /data moves/);
  await shows("moves", /n4 receives 192 partitions.*\s+about [2-8]\d %/);
  await look("moving");
  console.log("finish the move");
  await shows("state", /All is well: 4 members/);

  console.log("kill n3");
  await shows("state", /n3 is down. 192 partitions lack a copy/);
  await shows("members", /n3\s+down/);
  await look("dead");
  console.log("kill n2");
  await shows("state", /n2, n3 are down. \d+ partitions have no majority[^]*failed in the last ten seconds/);
  console.log("kill n1");
  await shows("state", /does not answer/);
  assert.deepEqual(errors, []);
}

const args = ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", ...(process.getuid() === 0 ? ["--no-sandbox"] : [])];
puppeteer.launch({ executablePath: "/usr/bin/chromium", args }).then((browser) => browser.newPage().then(watch).finally(() => browser.close()));
