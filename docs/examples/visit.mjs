/** Opens every key of a stored kind. See the guide "Recipes for objects". */

/**
 * Returns the error of each key whose visit has failed.
 *
 * @param {import('pg').Pool} pool
 * @param {string} kind
 * @param {(key: string) => Promise<unknown>} visit Such as `(key) => wallets.get(key).balance()`.
 */
export async function visitKeys(pool, kind, visit) {
  const errors = new Map()
  let after = ''
  while (true) {
    const { rows } = await pool.query(
      'SELECT key FROM folkmoot.folkmoot_objects WHERE kind = $1 AND key > $2 ORDER BY key LIMIT 100',
      [kind, after],
    )
    if (rows.length === 0) return errors
    await Promise.all(rows.map(({ key }) => visit(key).catch((error) => errors.set(key, error))))
    after = rows[rows.length - 1].key
  }
}
