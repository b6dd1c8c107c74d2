/**
 * Prints the number of bytes in the address of each member, as the agent on the default
 * port sends it, in JSON.
 */
import { dialAgent } from '../../../src/cli/connect.ts'

const client = await dialAgent('127.0.0.1:7373', '')
const lengths = (await client.call('members')).map(({ name, addr }) => [name, addr.length])
console.log(JSON.stringify(Object.fromEntries(lengths.sort())))
client.close()
