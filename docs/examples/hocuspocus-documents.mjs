/**
 * Saves a document of `hocuspocus.mjs`, but only if it has changed. If another process has saved the same
 * document, as in a network partition, it merges both versions.
 */
import * as Y from 'yjs'

const LOAD = 'SELECT content, version FROM documents WHERE key = $1'
const SAVE = `INSERT INTO documents VALUES ($1, $2, $3 + 1) ON CONFLICT (key)
  DO UPDATE SET content = $2, version = $3 + 1 WHERE documents.version = $3`

/**
 * Loads the stored content into `doc`, and returns a function that saves the changes since then.
 *
 * @param {import('pg').Pool} pool
 * @param {string} key
 * @param {Y.Doc} doc
 */
export async function loadDocument(pool, key, doc) {
  async function mergeStored() {
    const [row] = (await pool.query(LOAD, [key])).rows
    if (row) Y.applyUpdate(doc, row.content)
    return row?.version ?? 0
  }

  let version = await mergeStored()
  let changes = 0
  let savedChanges = 0
  doc.on('update', () => {
    changes += 1
  })

  return async function save() {
    const wantedChanges = changes
    while (savedChanges < wantedChanges) {
      const expected = version
      const { rowCount } = await pool.query(SAVE, [key, Y.encodeStateAsUpdate(doc), expected])
      if (rowCount === 0) version = await mergeStored()
      else {
        version = expected + 1
        savedChanges = Math.max(savedChanges, wantedChanges)
      }
    }
  }
}
