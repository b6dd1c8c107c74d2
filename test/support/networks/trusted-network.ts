/** Members without keys in the network namespaces of a test or a benchmark. */
import type { Cluster, ClusterOptions } from 'folkmoot'

/** Creates a member with `trustedNetwork`. The previous release neither needs nor accepts that option. */
export async function createOnTrustedNetwork(
  library: Pick<typeof Cluster, 'create'>,
  options: ClusterOptions,
): Promise<Cluster> {
  try {
    return await library.create({ trustedNetwork: true, ...options })
  } catch (error) {
    if (!(error instanceof Error && 'option' in error && error.option === 'trustedNetwork')) throw error
    return library.create(options)
  }
}
