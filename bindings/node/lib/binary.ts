/**
 * Finds and loads the native half. This module imports nothing: in a bundle of ES modules every
 * `require` fails, and the first error must be the one that explains it.
 *
 * @internal
 */

const PLATFORMS = [
  'linux-x64-glibc',
  'linux-arm64-glibc',
  'linux-x64-musl',
  'linux-arm64-musl',
  'darwin-arm64',
  'darwin-x64',
  'win32-x64',
];

/** The platform of this process, as the names of the binaries have it. */
export function platformName(): string {
  const name = `${process.platform}-${process.arch}`;
  return process.platform === 'linux' ? `${name}-${usesMusl() ? 'musl' : 'glibc'}` : name;
}

/** Examines this process, because a host may have both C libraries. */
function usesMusl(): boolean {
  try {
    const { readFileSync } = require('node:fs') as typeof import('node:fs');
    return /(\/ld-musl-[^/\n]*|[/-]musl\/libc\.so)$/m.test(readFileSync('/proc/self/maps', 'latin1'));
  } catch {
    // Only the second choice, because a report waits for all worker threads and for DNS.
    const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } };
    return header.glibcVersionRuntime === undefined;
  }
}

export function loadBinary(): unknown {
  const platform = platformName();
  if (!PLATFORMS.includes(platform)) {
    throw new Error(`libraft does not support ${platform}; it supports ${PLATFORMS.join(', ')}`);
  }
  // Bundlers would try to resolve a template that stands in the call itself.
  const file = `./libraft.${platform}.node`;
  try {
    return require(file);
  } catch (cause) {
    const error = new Error(explain(platform, cause as NodeJS.ErrnoException), { cause });
    // Node.js first prints the line that threw, which in a minified bundle can fill a pipe.
    if (isBundled()) console.error(error.message);
    throw error;
  }
}

function isBundled(): boolean {
  return !/[\\/]binary\.js$/.test(module.filename ?? '');
}

function explain(platform: string, cause: NodeJS.ErrnoException): string {
  if (cause.code === 'ERR_DLOPEN_FAILED' || cause.code === 'ERR_DLOPEN_DISABLED') {
    return `the binary of libraft for ${platform} cannot be loaded: ${cause.message}`;
  }
  if (isBundled()) {
    return (
      'libraft was bundled, and cannot find its binary. Leave it out of the bundle, and install ' +
      "it beside that: `--external:libraft` in esbuild, `external: /^libraft($|\\/)/` in Rollup, " +
      "`externalsType: 'commonjs', externals: /^libraft($|\\/)/` in webpack"
    );
  }
  return (
    `this package of libraft has no binary for ${platform}: install one that has, ` +
    'or build it from the sources with `make package-node`'
  );
}
