// Package template keeps configuration files of proxies up to date. It renders templates of
// text/template with the apps of a catalog and the rows of a region node, checks the new
// file with the proxy's own command, and tells the proxy to reload.
//
// It guarantees:
//
//   - Changes that come together cause one reload: a template is rendered after 200 ms without
//     a change that concerns it, and 2 s after the first one at most. The same text causes no
//     write and no reload.
//   - The first file is written only from answers that have covered every region, or that
//     come from the last-good file.
//   - The files of one proxy are rendered from the same machines, and are written, checked and
//     reloaded together. Files belong to one proxy if they have the same reload, or the same
//     check without NewFile.
//   - After any failure the old files stay or come back, and the attempt is repeated.
//   - Text from the fleet never becomes syntax: see Text. A machine that still makes an update
//     fail is kept back, and all other changes apply.
//   - A template that fails delays no file of another proxy.
//
// # From a change to a reload
//
//  1. Render. A change of the template or of the output file also causes a rendering.
//  2. Write, atomically, with the old file's mode and owner. A first file gets 0644 minus the
//     umask. Until the proxy has accepted the change, the old text is in .NAME.old next to the file.
//  3. Check. {} stands for the path of the new text. That is a copy next to the file, or in a
//     temporary directory with links to its neighbours if there is no reload command.
//     A check without {} runs after the write.
//     If several files of one proxy change, they are written first, and {} is the real path.
//  4. Reload. The command should wait until the proxy has loaded the file. A proxy that it starts
//     keeps running, and that proxy's output is discarded.
//
// A minimum interval delays the reload until the last successful one is that old. It delays the
// write and the check only if there is no reload command.
//
// A failed attempt is repeated within 10 s. After a failed reload, a first file stays, and so do
// the files that passed a check with it. If one template of a proxy fails, its file stays, and the
// check decides about the others.
//
// # With a home
//
// A change of a machine or a route in the catalog's home region has priority over foreign changes:
//
//   - Foreign changes do not extend its 200 ms. It waits only for an update that has already begun.
//   - Only reloads for changes at home count toward its minimum interval. So one interval can have
//     two reloads.
//
// A new foreign route loads like any other change. Further ones then wait until 10 s have passed, and
// load together. Other changes load meanwhile, without those routes.
//
// # Parts that make an update fail
//
// If a rendering, a check or a reload fails, it is repeated with halves of the new parts: apps, routes,
// certificates, settings files and machines. The files are then written without those that fail. A machine
// keeps its previous version while it has that version's sockets. A settings file that fails closes its
// routes. An alarm names the part. It is tried again when it changes, and otherwise within 15 s, or after
// a minute if it has failed a reload. This does not cover the rows of sql.
//
// Nothing is blamed if the update also fails without the new parts. Apart from settings, a part that has
// passed is never blamed, so the old file stays if the template or the user's own configuration breaks it.
// With a check, .NAME.passed next to the file keeps those parts over a restart. Until the proxy has taken a
// file of the current templates, there is no search by reloads, and none may leave out every machine. A single
// rendering (--once) does not search.
//
// # Computed names and SQL
//
// If a template computes the name of an app, an invalid name gives an empty list. So does a name
// without an answer after 3 s, which also raises an alarm.
//
// The last rows of a statement stay while the node is down or has not caught up. They are not in
// the last-good file, so after a restart the template waits for the node. A template may use 256
// different statements, counting their arguments, and may produce 256 MiB of text.
//
// # As a canary
//
// An edge's check ends after the reload, or immediately if the change concerns no template. It fails
// while the last rendering, check or reload has failed. It does not notice:
//
//   - a proxy that fails after the reload command has returned;
//   - the result of a reload that the minimum interval postpones, so such a template needs a check.
//
// An app is untested if no template with a check or a reload reads its machines, or if a new foreign
// route of it waits for its 10 s. While the edge waits for its first answers, the rows stay on trial.
//
// A single rendering (--once) is never a canary.
//
// This package is not a supported API: any release may change it.
package template
