/** States of several forms, for the costs that grow with a state: its comparison, and the encoding of a result. */

const listOf = <Item>(length: number, itemOf: (index: number) => Item): Item[] =>
  Array.from({ length }, (_, index) => itemOf(index))

const DOCUMENTS = {
  'a cart of 300 B': () => listOf(6, (i) => ({ sku: `sku-${i}`, amount: i + 1, price: 19.9 })),
  'a chat of 40 KiB, with Korean and Dates': () =>
    listOf(300, (i) => ({
      from: { id: i % 7, name: `사용자 ${i % 7}` },
      text: `${i}번째 메시지입니다. See you at the station`,
      sentAt: new Date(1_700_000_000_000 + 61_000 * i),
      reactions: listOf(i % 3, () => '👍'),
    })),
  'a catalog of 100 KiB, as JSON': () =>
    listOf(700, (i) => ({
      title: `A product with the number ${i}`,
      path: ['home', 'kitchen', `shelf ${i % 40}`],
      stock: { count: i % 90, isReserved: i % 2 === 0 },
      note: null,
    })),
  'a record of 2,000 names': () => Object.fromEntries(listOf(2_000, (i) => [`player ${i}`, i])),
}

export interface Document {
  count: number
  content?: unknown
}

export type DocumentName = keyof typeof DOCUMENTS

export const DOCUMENT_NAMES = Object.keys(DOCUMENTS).filter((name): name is DocumentName => name in DOCUMENTS)

export const DOCUMENT_METHODS = {
  fill(document: Document, name: DocumentName): void {
    document.content = DOCUMENTS[name]()
  },
  'read a number': (document: Document) => document.count,
  'read the state': (document: Document) => document,
  change: (document: Document) => ++document.count,
  'change, and return the state': (document: Document) =>
    Object.assign(document, { count: document.count + 1 }),
}

export type DocumentMethod = Exclude<keyof typeof DOCUMENT_METHODS, 'fill'>
