// `deno check` fails here if the module and its declarations differ.

import type * as declared from "./stemedb.d.ts";
import * as actual from "./stemedb.js";

actual satisfies typeof declared;
null! as keyof typeof actual satisfies keyof typeof declared;
null! as keyof actual.Memory satisfies keyof declared.Memory;
