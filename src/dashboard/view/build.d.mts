export const PAGE_PACKAGES: readonly string[]
export const DASHBOARD_PAGE: { name: string }
