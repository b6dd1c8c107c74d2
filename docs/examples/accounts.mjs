/** A kind of objects, and a query over all its stored states. See the guide "Recipes for objects". */
import { objects } from 'folkmoot/objects'

/** @typedef {{ plan: string, email?: string }} Account */

/**
 * @param {import('folkmoot').Cluster} cluster
 * @param {import('folkmoot/objects').ObjectStorage} storage
 */
export function accountsOf(cluster, storage) {
  return objects(cluster, 'accounts', {
    storage,
    initial: /** @type {Account} */ ({ plan: 'free' }),
    methods: {
      /** @param {Partial<Account>} changes */
      update: (account, changes) => Object.assign(account, changes),
      remove() {
        this.forget()
      },
    },
  })
}

/**
 * Returns one page. For the next one, pass the last key as `after`.
 *
 * @param {import('pg').Pool} pool The pool of your own queries.
 * @param {string} plan
 */
export async function listAccounts(pool, plan, { after = '', limit = 100 } = {}) {
  const { rows } = await pool.query(
    `SELECT key, state ->> 'email' AS email FROM folkmoot.folkmoot_objects
      WHERE kind = 'accounts' AND state ->> 'plan' = $1 AND key > $2 ORDER BY key LIMIT $3`,
    [plan, after, limit],
  )
  return rows
}
