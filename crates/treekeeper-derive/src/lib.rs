//! The derive macro of `treekeeper_model::Withhold`, which Rust allows only in a crate of its own.
//!
//! This crate knows no other crate of treekeeper. Its only item is [`Withhold`].

use proc_macro::TokenStream;
use quote::{ToTokens, format_ident, quote};
use syn::{Attribute, Data, DeriveInput, Fields, Path, parse_macro_input, parse_quote};

/// Withholds each field that is not marked `#[public]`, and is not in a variant that is.
#[proc_macro_derive(Withhold, attributes(public))]
pub fn derive_withhold(input: TokenStream) -> TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    let name = &input.ident;

    let mut arms = Vec::new();
    match &input.data {
        Data::Struct(data) => arms.push(arm(&parse_quote!(Self), &data.fields)),
        Data::Enum(data) => {
            for variant in data.variants.iter().filter(|variant| !is_public(&variant.attrs)) {
                let name = &variant.ident;
                arms.push(arm(&parse_quote!(Self::#name), &variant.fields));
            }
        }
        Data::Union(_) => return quote!(compile_error!("a union cannot be withheld");).into(),
    }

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

/// Returns the match arm that withholds the private fields of the struct or variant at `path`.
fn arm(path: &Path, fields: &Fields) -> impl ToTokens + use<> {
    let mut members = Vec::new();
    let mut bindings = Vec::new();
    for (member, field) in fields.members().zip(fields) {
        if !is_public(&field.attrs) {
            members.push(member);
            bindings.push(format_ident!("field_{}", bindings.len()));
        }
    }
    quote!(#path { #(#members: #bindings,)* .. } => { #(Withhold::withhold(#bindings);)* })
}

fn is_public(attributes: &[Attribute]) -> bool {
    attributes
        .iter()
        .any(|attribute| attribute.path().is_ident("public"))
}
