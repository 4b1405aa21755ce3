//! The derive macro of `treekeeper_model::Withhold`, which Rust allows only in a crate of its own.
//!
//! This crate knows no other crate of treekeeper. Its only item is [`Withhold`].

use proc_macro::TokenStream;
use quote::{format_ident, quote};
use syn::{Attribute, Data, DeriveInput, Fields, parse_macro_input};

/// Withholds each field that is not marked `#[public]`, and is not in a variant that is.
#[proc_macro_derive(Withhold, attributes(public))]
pub fn derive_withhold(input: TokenStream) -> TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    let name = &input.ident;

    let mut shapes = Vec::new();
    match &input.data {
        Data::Struct(data) => shapes.push((quote!(Self), &data.fields)),
        Data::Enum(data) => {
            for variant in data.variants.iter().filter(|variant| !is_public(&variant.attrs)) {
                let name = &variant.ident;
                shapes.push((quote!(Self::#name), &variant.fields));
            }
        }
        Data::Union(_) => return quote!(compile_error!("a union cannot be withheld");).into(),
    }

    let arms = shapes.into_iter().map(|(path, fields): (_, &Fields)| {
        let private = fields
            .members()
            .zip(fields)
            .filter(|(_, field)| !is_public(&field.attrs));
        let members = Vec::from_iter(private.map(|(member, _)| member));
        let bindings = Vec::from_iter((0..members.len()).map(|place| format_ident!("field_{place}")));
        quote!(#path { #(#members: #bindings,)* .. } => { #(Withhold::withhold(#bindings);)* })
    });
    quote! {
        #[automatically_derived]
        impl Withhold for #name {
            #[allow(unreachable_patterns)]
            fn withhold(&mut self) {
                match self {
                    #(#arms)*
                    _ => {}
                }
            }
        }
    }
    .into()
}

fn is_public(attributes: &[Attribute]) -> bool {
    attributes
        .iter()
        .any(|attribute| attribute.path().is_ident("public"))
}
