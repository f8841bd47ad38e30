/**
 * The used parts of `vite`, an optional peer dependency. The package builds without it, because
 * tsconfig.json points to these declarations. They are not published.
 */

export function build(config: object): Promise<BuildResult | BuildResult[]>;

export interface BuildResult {
  readonly output: readonly OutputFile[];
}

export interface OutputFile {
  readonly type: 'asset' | 'chunk';
  readonly fileName: string;
  /** Of a chunk: its name with a placeholder for the hash. */
  readonly preliminaryFileName?: string;
  /** Of an asset whose file is named by `assetFileNames`. */
  readonly names?: readonly string[];
  readonly isEntry?: boolean;
  /** Of a chunk: the chunks and the style sheets that it imports statically. */
  readonly imports?: readonly string[];
  readonly viteMetadata?: { readonly importedCss: ReadonlySet<string> };
  readonly code?: string;
  readonly map?: { readonly mappings: string } | null;
}

export interface OutputOptions {
  readonly dir?: string;
  readonly assetFileNames?: unknown;
  readonly plugins?: unknown;
}

export interface UserConfig {
  readonly worker?: { readonly plugins?: () => unknown[] };
}

export interface BuildOptions {
  readonly outDir: string;
  readonly ssr: boolean | string;
  readonly lib: object | false;
  readonly rollupOptions: { readonly output?: unknown };
  readonly target: unknown;
  readonly minify: unknown;
  readonly sourcemap: boolean | 'inline' | 'hidden';
}

export interface ResolvedConfig {
  readonly command: 'build' | 'serve';
  readonly root: string;
  readonly base: string;
  readonly mode: string;
  readonly isProduction: boolean;
  readonly publicDir: string;
  readonly envDir: string | false;
  readonly envPrefix?: unknown;
  readonly define?: object;
  readonly resolve: object;
  readonly build: BuildOptions;
  readonly worker: { rollupOptions: { readonly output?: OutputOptions | OutputOptions[] } };
  readonly server: { readonly proxy?: Record<string, string | ProxyRule | null | undefined> };
  readonly logger: { info(message: string): void; warn(message: string): void };
}

export interface ProxyRule {
  readonly bypass?: unknown;
}

export interface PluginContext {
  /** From Vite 6 on. */
  readonly environment?: {
    readonly config: { readonly consumer: 'client' | 'server'; readonly build: BuildOptions };
  };
  addWatchFile(file: string): void;
  emitFile(file: { type: 'asset'; fileName: string; source: string }): void;
}

export interface DevServer {
  readonly middlewares: {
    use(
      handle: (
        request: { readonly url?: string },
        response: { writeHead(status: number, fields: object): { end(body: string): void } },
        next: () => void,
      ) => void,
    ): void;
  };
}
