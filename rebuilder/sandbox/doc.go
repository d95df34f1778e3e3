// Package sandbox runs builds isolated from the agent, from each other and from the host.
//
// A build executes code that strangers wrote. The agent that starts it holds an attestation key, a spool of signed
// statements and other builds' outputs, and what the build prints and writes is later hashed and signed. So the sandbox
// ensures (docs/design/invariants.md, 10):
//
//   - a build cannot read or trace its agent: not the key files, the spool, the environment, the memory, the processes;
//   - a build cannot connect to an ssh-agent that holds the agent's keys;
//   - a build cannot read or change another build, nor anything else of the host;
//   - a build that is not granted the network has none (levels userns and bwrap);
//   - when [Slot.Run] returns, every process of the build is dead, also those that forked twice or changed their session,
//     so that nothing can change an output while it is hashed;
//   - a build sees the same small world on every agent: fixed paths, host name, time zone, locale, umask and a closed
//     environment, and with [Spec.Uniform] one user id;
//   - an endless log, a fork bomb, a full disk or a build that never ends does not stop the agent.
//
// # Levels
//
// What a kernel and a container permit differs, so there are four levels. [Open] tries the strongest first, and tries it
// really: a probe runs in the sandbox, attempts each forbidden thing, and the level counts only if every attempt fails.
//
//	bwrap    root agent: own namespaces (bubblewrap) and an own uid per build
//	userns   ordinary user: own namespaces inside a user namespace (bubblewrap)
//	uid      root agent in a container without namespaces: an own uid per build, host file system and network visible
//	none     nothing: refused unless Config.Insecure names it; only an insecure policy counts such votes
//
// The level goes into every rebuild statement, and a suite's policy demands a minimum.
//
// # Use
//
// Call [Open] first. For each build call [Sandbox.Acquire], [Slot.Run] and [Slot.Close].
//
// Memory is not limited here: run agents in a systemd slice or a container with a memory limit.
package sandbox
