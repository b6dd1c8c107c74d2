/** Starts `shop-program.ts`. */
import type { TestContext } from 'node:test'
import { startInstance } from '../instance.ts'
import type { ShopFunctions } from './shop-program.ts'

const PROGRAM = new URL('./shop-program.js', import.meta.url)

export async function startShop(t: TestContext, ...args: Parameters<ShopFunctions['start']>) {
  const instance = await startInstance<ShopFunctions>(t, PROGRAM)
  return { ...instance, address: await instance.calls.call('start', ...args) }
}
