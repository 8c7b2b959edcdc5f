//! Adds to the OpenAPI document what all operations have in common, so that no handler repeats it.

use gateway::{ApiError, Routes};
use utoipa::PartialSchema;
use utoipa::openapi::path::{Operation, ParameterBuilder, ParameterIn};
use utoipa::openapi::{Content, Required, ResponseBuilder};

/// Gives each operation the tag, a unique id, the parameters of its path, and the error response.
pub fn complete(mut routes: Routes, tag: &str) -> Routes {
    for (path, item) in &mut routes.get_openapi_mut().paths.paths {
        let operations = [&mut item.get, &mut item.post, &mut item.put, &mut item.patch, &mut item.delete];
        operations.into_iter().flatten().for_each(|operation| complete_operation(operation, path, tag));
    }
    routes
}

fn complete_operation(operation: &mut Operation, path: &str, tag: &str) {
    operation.tags = Some(vec![tag.to_owned()]);
    operation.operation_id = operation.operation_id.take().map(|name| format!("{tag}_{name}"));
    for name in path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}')) {
        let schema =
            if matches!(name, "partition_id" | "broker_id") { i32::schema() } else { String::schema() };
        let parameter = ParameterBuilder::new().name(name).parameter_in(ParameterIn::Path);
        let parameter = parameter.required(Required::True).schema(Some(schema)).build();
        operation.parameters.get_or_insert_default().push(parameter.into());
    }
    let failure = ResponseBuilder::new().description("An error");
    let failure = failure.content("application/json", Content::new(Some(ApiError::schema())));
    operation.responses.responses.insert("default".to_owned(), failure.build().into());
}
