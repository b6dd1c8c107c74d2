/** The handler of the rows with threads, for `handle()` and for piscina. */
import { parseJson } from '../messaging/clients/client.ts'

export default async ({ payload }: { payload: Uint8Array }): Promise<unknown> => parseJson(payload)
