//! Finds what a path means in a module, through `use`, renames and globs.

use super::source::{Binding, DefinitionId, ModuleId, Origin, Workspace};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Namespace {
    Type,
    Value,
    Macro,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    Module(ModuleId),
    Definition(DefinitionId),
    /// The path of something outside the workspace, or a name from the prelude.
    External(String),
}

pub struct Resolver<'a> {
    workspace: &'a Workspace,
    /// The lookups in progress. Globs may form cycles, and `use a::a` must not find itself.
    active: Vec<(ModuleId, String, Namespace)>,
}

impl<'a> Resolver<'a> {
    pub fn new(workspace: &'a Workspace) -> Self {
        Resolver { workspace, active: Vec::new() }
    }

    /// The target of a path, and the number of segments that lead to it. The rest names a variant or an associated item.
    pub fn path(&mut self, module: ModuleId, path: &[String], last: Namespace) -> Option<(Target, usize)> {
        let mut target = Target::Module(module);
        for (index, name) in path.iter().enumerate() {
            let namespace = if index + 1 == path.len() { last } else { Namespace::Type };
            target = match target {
                Target::Definition(_) => return Some((target, index)),
                Target::External(prefix) => Target::External(format!("{prefix}::{name}")),
                Target::Module(module) => self.segment(module, name, namespace, index == 0)?,
            };
        }
        // The namespace of an external item is unknown, so all of them count as types.
        let is_external = matches!(target, Target::External(_));
        (last == Namespace::Type || !is_external).then_some((target, path.len()))
    }

    fn segment(&mut self, id: ModuleId, name: &str, namespace: Namespace, is_first: bool) -> Option<Target> {
        let module = &self.workspace.modules[id];
        match name {
            "self" => return Some(Target::Module(id)),
            "super" => return module.parent.map(Target::Module),
            "crate" => return Some(Target::Module(self.workspace.crates[&module.crate_name])),
            _ => {}
        }
        if let Some((target, _)) = self.name(id, name, namespace) {
            return Some(target);
        }
        if !is_first || namespace != Namespace::Type {
            return None;
        }
        Some(match self.workspace.crates.get(name) {
            Some(root) => Target::Module(*root),
            None if name == "core" || name == "alloc" => Target::External("std".to_owned()),
            None => Target::External(name.to_owned()),
        })
    }

    /// What a name means in a module, and the binding that decides its visibility.
    pub fn name(
        &mut self,
        module: ModuleId,
        name: &str,
        namespace: Namespace,
    ) -> Option<(Target, &'a Binding)> {
        let lookup = (module, name.to_owned(), namespace);
        if self.active.contains(&lookup) {
            return None;
        }
        self.active.push(lookup);
        let found =
            self.explicit(module, name, namespace).or_else(|| self.through_glob(module, name, namespace));
        self.active.pop();
        found
    }

    fn explicit(
        &mut self,
        module: ModuleId,
        name: &str,
        namespace: Namespace,
    ) -> Option<(Target, &'a Binding)> {
        self.workspace.modules[module].names.get(name)?.iter().find_map(|binding| match &binding.origin {
            Origin::Defined(own, target) => (*own == namespace).then(|| (target.clone(), binding)),
            Origin::Imported(path) => Some((self.path(module, path, namespace)?.0, binding)),
        })
    }

    fn through_glob(
        &mut self,
        id: ModuleId,
        name: &str,
        namespace: Namespace,
    ) -> Option<(Target, &'a Binding)> {
        let modules = &self.workspace.modules;
        modules[id].globs.iter().find_map(|glob| {
            let source = self.glob_source(id, glob)?;
            let (target, inner) = self.name(source, name, namespace)?;
            if !inner.is_public && modules[source].crate_name != modules[id].crate_name {
                return None;
            }
            // The more restricted of the two bindings decides.
            let glob_decides = inner.is_public && (!glob.is_public || inner.cfg.is_empty());
            Some((target, if glob_decides { glob } else { inner }))
        })
    }

    /// The module whose names a glob imports, if it is in the workspace.
    pub fn glob_source(&mut self, module: ModuleId, glob: &Binding) -> Option<ModuleId> {
        let Origin::Imported(path) = &glob.origin else { return None };
        match self.path(module, path, Namespace::Type)? {
            (Target::Module(source), _) => Some(source),
            _ => None,
        }
    }
}
