// Builds the previous release. Otherwise the first worker that needs it does, while real members are running.
import { withReleases } from './load-releases.mjs'

await withReleases(({ buildRelease }) => buildRelease())
