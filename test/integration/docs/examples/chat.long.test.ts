/** docs/examples/chat.mjs through a rolling deployment and a crash, with its page in Chromium. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Page } from 'playwright-core'
import { eventually } from '../../../support/eventually.ts'
import { open, withoutBrowser } from '../../dashboard/browser.ts'
import { ChatClient, ChatRoom } from './chat-room.ts'
import { skip, startInstances } from './instances.ts'

const CLIENTS = 9
const MESSAGE_PAUSE_MS = 100
const PAUSE_MS = 16_000
const PHONE = { viewport: { width: 375, height: 667 }, colorScheme: 'dark' } as const
const NO_FAULTS = { missed: 0, repeated: 0, wentOffline: 0, neverMoved: 0 }

const textsOf = (page: Page, selector: string) => page.locator(selector).allTextContents()

/** Returns a function that lists each text which the element has had since. */
async function watch(page: Page, selector: string): Promise<() => Promise<string[]>> {
  const texts = await page.evaluateHandle(`(() => {
    const element = document.querySelector('${selector}')
    const texts = [element.textContent]
    new MutationObserver(() => texts.push(element.textContent)).observe(element, { childList: true })
    return texts
  })()`)
  return async () => [...new Set((await texts.jsonValue()) as string[])]
}

async function send(page: Page, text: string): Promise<void> {
  await page.getByLabel('Message', { exact: true }).fill(text)
  await page.getByRole('button', { name: 'Send' }).click()
}

test('hides a rolling deployment and a reload from its users', {
  skip: skip || withoutBrowser,
}, async (t) => {
  const room = await ChatRoom.start(t, CLIENTS)
  const pages = [await open(t, room.url), await open(t, `${room.url}/?user=<b>dan`, PHONE)]
  const [desktop, phone] = pages
  const everyone = String(CLIENTS + pages.length)
  await room.allList(CLIENTS + pages.length)
  for (const page of pages) await page.locator('#count', { hasText: everyone }).waitFor()
  const counts = await Promise.all(pages.map((page) => watch(page, '#count')))
  const statuses = await Promise.all(pages.map((page) => watch(page, '#status')))

  await room.deploy(MESSAGE_PAUSE_MS)
  assert.deepEqual(room.faults(), NO_FAULTS, room.describe())
  for (const [i, page] of pages.entries()) {
    const shown = () => textsOf(page, '.message .text')
    await eventually('the page shows all messages', async () => (await shown()).length >= room.sent.length)
    assert.deepEqual((await shown()).sort(), room.sent.toSorted())
    assert.deepEqual(await counts[i](), [everyone])
    const others = (await statuses[i]()).filter((text) => !/^Connected to chat-\d$/.test(text))
    assert.deepEqual(others, ['Moving to another instance…'])
  }
  t.diagnostic(`each client got ${room.sent.length} messages`)

  await t.test('keeps a user online during a reload, but not for good', async () => {
    const [guest] = await textsOf(desktop, '#online .own .name')
    await desktop.reload()
    assert.equal(await desktop.locator('#online .own .name').textContent(), guest)
    // Its delay ends after that of the page's first connection.
    const leaving = room.clients.pop() ?? assert.fail()
    leaving.close()
    await room.allList(CLIENTS + 1)
    for (const { wentOffline } of room.clients) assert.deepEqual(wentOffline, [leaving.user])
  })

  await t.test('shows text as text, with its time, its sender and the instance of each user', async () => {
    await phone.getByLabel('Message', { exact: true }).fill('<i>hello')
    await phone.getByRole('button', { name: 'Send' }).click()
    assert.match((await desktop.locator('.message').textContent()) ?? '', /^<<b>dan\d\d:\d\d<i>hello$/)
    assert.match((await phone.locator('.message.own').textContent()) ?? '', /^<You\d\d:\d\d<i>hello$/)
    assert.equal(await desktop.locator('.message.own, b, i').count(), 0)
    const instance = await desktop
      .locator('#online li', { hasText: '<b>dan' })
      .locator('.instance')
      .textContent()
    assert.equal(await phone.getByRole('status').textContent(), `Connected to ${instance}`)
  })

  await t.test('fits a phone', async () => {
    await room.clients[0].send('long'.repeat(30))
    const last = phone.getByText('longlong')
    await last.waitFor()
    await phone.evaluate('new Promise(requestAnimationFrame)')
    for (const element of [last, phone.getByRole('button', { name: 'Send' })]) {
      const { x, y, width, height } = (await element.boundingBox()) ?? assert.fail('it is hidden')
      assert.ok(x + width <= 375 && y + height <= 667, `it ends at ${x + width}, ${y + height}`)
    }
    assert.equal(await phone.evaluate('document.documentElement.scrollWidth'), 375)
  })

  await t.test('keeps the conversation and the draft at a renaming, and tells namesakes apart', async () => {
    const draft = desktop.getByLabel('Message', { exact: true })
    const conversation = await textsOf(desktop, '.message .text')
    await draft.fill('a draft')
    await desktop.getByLabel('Your name').fill('<b>dan')
    await desktop.keyboard.press('Enter')
    const namesakes = (page: Page) => page.locator('#online li', { hasText: '<b>dan' })
    for (const page of pages) await namesakes(page).nth(1).waitFor()
    assert.deepEqual(await textsOf(desktop, '#online .own .name'), ['<b>dan'])
    assert.deepEqual(await textsOf(desktop, '.message .text'), conversation)
    assert.equal(await draft.inputValue(), 'a draft')

    await desktop.getByRole('button', { name: 'Send' }).click()
    const senderOn = (page: Page) =>
      page.locator('.message', { hasText: 'a draft' }).locator('.name').textContent()
    assert.equal(await senderOn(desktop), 'You')
    assert.equal(await senderOn(phone), '<b>dan')

    await phone.getByLabel('Your name').fill('eve')
    await phone.keyboard.press('Enter')
    await phone.locator('#online .own', { hasText: 'eve' }).waitFor()
    await phone.reload()
    assert.equal(await phone.locator('#online .own .name').textContent(), 'eve')
  })

  await t.test('reconnects after a crash, and drops the users that do not', async (t) => {
    const status = await phone.getByRole('status').textContent()
    const crashing = room.instances.find(({ name }) => status?.endsWith(name)) ?? assert.fail()
    const direct = new ChatClient(crashing.url, 'direct')
    t.after(() => direct.close())
    const entry = phone.locator('#online li', { hasText: 'direct' })
    await entry.waitFor()
    await crashing.kill()
    await phone.getByText('messages may be missing').waitFor()
    await entry.waitFor({ state: 'detached' })
    await phone.getByRole('status').getByText('Connected to').waitFor()
  })
})

test('tells people apart, and keeps a message until it is confirmed', {
  skip: skip || withoutBrowser,
}, async (t) => {
  const room = await ChatRoom.start(t, 0)
  const [reader, first] = [await open(t, room.url), await open(t, `${room.url}/?user=민수`)]
  await reader.locator('#count', { hasText: '2' }).waitFor()

  await t.test('shows a third reader two authors of one name', async (t) => {
    await send(first, 'first')
    await reader.getByText('first').waitFor()
    await send(await open(t, `${room.url}/?user=민수`), 'second')
    await reader.getByText('second', { exact: true }).waitFor()
    const tags = await textsOf(reader, '.message .tag')
    assert.equal(new Set(tags.filter((tag) => /^#\w+$/.test(tag))).size, 2, `${tags}`)
  })

  await t.test('takes a copied tab for another person', async () => {
    // Like the browser's command, this copies the session storage.
    const [copy] = await Promise.all([
      first.waitForEvent('popup'),
      first.evaluate('void open(location.href)'),
    ])
    await send(copy, 'from the copy')
    const message = first.locator('.message', { hasText: 'from the copy' })
    assert.equal(await message.getAttribute('class'), 'message')
  })

  await t.test('shows an unconfirmed message, and leaves a syllable alone at its confirmation', async () => {
    const field = first.getByLabel('Message', { exact: true })
    const keyboard = await first.context().newCDPSession(first)
    const compose = (text: string) =>
      keyboard.send('Input.imeSetComposition', { text, selectionStart: 1, selectionEnd: 1 })
    const resumes = await Promise.all(room.instances.map((instance) => instance.pause()))
    try {
      await send(first, '하나')
      await first.locator('.notice').waitFor()
      for (const text of ['ㄷ', '두']) await compose(text)
    } finally {
      for (const resume of resumes) resume()
    }
    await first.locator('.notice').waitFor({ state: 'detached' })
    await compose('둘')
    await keyboard.send('Input.insertText', { text: '둘' })
    assert.equal(await field.inputValue(), '둘')
    assert.equal(await first.locator('.message.own', { hasText: '하나' }).count(), 1)
  })

  await t.test('says so if the server crashes before it has confirmed a message', async () => {
    await Promise.all(room.instances.map((instance) => instance.pause()))
    for (const text of ['lost', '<b>lost too']) await send(first, text)
    await first.getByText('Sending <b>lost too').waitFor()
    await Promise.all(room.instances.map((instance) => instance.kill()))
    await first.getByText('The server has not confirmed lost').waitFor()
    await room.instances[0].start()
    await first.locator('.notice', { hasText: '<b>lost too' }).getByRole('button', { name: 'Repeat' }).click()
    await first.locator('.message.own', { hasText: '<b>lost too' }).waitFor()
    assert.deepEqual(await textsOf(first, '.unconfirmed q'), ['lost'])
  })
})

test('shows a message once that is repeated after a long pause', {
  skip: skip || withoutBrowser,
}, async (t) => {
  const [paused, running] = await startInstances(t, 'chat', { count: 2, hasBystanders: false })
  const pages = [await open(t, paused.url), await open(t, running.url)]
  const [writer] = pages
  for (const page of pages) await page.locator('#count', { hasText: '2' }).waitFor()
  const resume = await paused.pause()
  try {
    await send(writer, '한 번')
    // The client gives up on its connection after 45 s.
    await writer.getByText('The server has not confirmed').waitFor()
    await writer.getByRole('button', { name: 'Repeat' }).click()
  } finally {
    resume()
  }
  await writer.locator('.message.own').waitFor()
  // The same text is another message if the user writes it again.
  for (const text of ['한 번', '끝']) await send(writer, text)
  for (const page of pages) {
    await page.locator('.message', { hasText: '끝' }).waitFor()
    assert.deepEqual(await textsOf(page, '.message .text'), ['한 번', '한 번', '끝'])
  }
  assert.deepEqual(await textsOf(writer, '.unconfirmed'), [])
})

test('shows each message once after a pause of 16 s', { skip: skip || withoutBrowser }, async (t) => {
  const [paused, running] = await startInstances(t, 'chat', { count: 2, hasBystanders: false })
  const pages = [await open(t, paused.url), await open(t, running.url)]
  const [reader, writer] = pages
  for (const page of pages) await page.locator('#count', { hasText: '2' }).waitFor()
  const sent = ['from the paused side']
  const resume = await paused.pause()
  const resumesAt = performance.now() + PAUSE_MS
  await send(reader, sent[0])
  // The list of users shows that the paused instance is listed as failed.
  const sendNext = async () => {
    sent.push(`메시지 ${sent.length}`)
    await send(writer, sent[sent.length - 1])
    await writer
      .locator('.message.own')
      .nth(sent.length - 2)
      .waitFor()
    return performance.now() > resumesAt && (await writer.locator('#count').textContent()) === '1'
  }
  await eventually('the end of the pause', sendNext, { every: 1_000 })
  await sendNext()
  // An impatient user tries again.
  await reader.getByRole('button', { name: 'Send' }).click()
  resume()

  await reader.locator('.message.own').waitFor()
  for (const [i, page] of pages.entries()) {
    sent.push(`the last of page ${i}`)
    await send(page, sent[sent.length - 1])
  }
  for (const page of pages) {
    await page.locator('.message', { hasText: 'the last of page' }).nth(1).waitFor()
    assert.deepEqual((await textsOf(page, '.message .text')).sort(), sent.toSorted())
    assert.deepEqual(await textsOf(page, '.notice'), [])
  }
  // The last two can have the same time.
  const [read, written] = await Promise.all(pages.map((page) => textsOf(page, '.message .text')))
  assert.deepEqual(read.slice(0, -2), written.slice(0, -2))
})

test('follows new messages on a phone, and cleans up names', { skip: skip || withoutBrowser }, async (t) => {
  const room = await ChatRoom.start(t, 1)
  const phone = await open(t, room.url, PHONE)
  await phone.locator('#count', { hasText: '2' }).waitFor()
  const nextFrames = () =>
    phone.evaluate('new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))')
  let count = 0
  /** Returns the number of pixels below the visible part of the log. */
  async function receive(): Promise<number> {
    const text = `${++count}번 ${'긴 메시지 '.repeat(15)}끝`
    await room.clients[0].send(text)
    await phone.getByText(text, { exact: true }).waitFor()
    await nextFrames()
    return phone.locator('#log').evaluate((log) => log.scrollHeight - log.scrollTop - log.clientHeight)
  }
  while (count < 15) await receive()

  await t.test('after it was turned, or its keyboard has opened', async () => {
    for (const [width, height] of [
      [667, 375],
      [375, 667],
      [375, 380],
    ]) {
      await phone.setViewportSize({ width, height })
      await nextFrames()
      assert.ok((await receive()) <= 1, `${width}x${height}`)
    }
  })

  await t.test('but not while the reader has scrolled up', async () => {
    await phone.locator('#log').evaluate((log) => log.scrollTo(0, 0))
    await nextFrames()
    await phone.setViewportSize(PHONE.viewport)
    assert.ok((await receive()) > 500)
    await send(phone, 'own')
    await phone.locator('.message.own').waitFor()
    assert.ok((await receive()) <= 1)
  })

  await t.test('keeps the field on a low screen, and its focus at a click on Send', async () => {
    await phone.setViewportSize({ width: 568, height: 170 })
    const field = phone.getByLabel('Message', { exact: true })
    await phone.evaluate('document.body.scrollTo(0, 0)')
    const { y, height } = (await field.boundingBox()) ?? assert.fail('it is hidden')
    assert.ok(y + height <= 170, `it ends at ${y + height}`)
    await send(phone, 'low')
    assert.equal(await phone.evaluate('document.activeElement.name'), 'text')
    await phone.setViewportSize(PHONE.viewport)
  })

  await t.test('cuts no emoji in half, and takes names that look the same for one', async () => {
    for (const name of [`${'x'.repeat(39)}😀`, '김 민수', '김   민수'])
      await open(t, `${room.url}/?user=${encodeURIComponent(name)}`)
    await phone.locator('#count', { hasText: '5' }).waitFor()
    assert.ok((await textsOf(phone, '#online .name')).includes('x'.repeat(39)))
    assert.equal((await textsOf(phone, '#online .tag')).filter((tag) => tag !== '').length, 2)
  })
})
